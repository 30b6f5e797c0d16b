//! Cuts a link in one of three ways: drop the bytes, refuse connections, or hold the bytes back (jam).

use scenario::testbed::CutMode;

use super::{FaultProxy, ProxyError, Stream, Toxic};

/// A cut has its own toxic name, so that it can be added to a proxy that already has a latency or timeout toxic.
fn cut_toxic_name(stream: Stream) -> String {
    format!("cut_{stream}")
}

impl FaultProxy {
    /// Cuts a link in the given directions. `Refuse` needs [`Stream::BOTH`].
    ///
    /// If the second direction fails, the first is restored.
    pub async fn cut(&self, proxy: &str, mode: CutMode, streams: &[Stream]) -> Result<(), ProxyError> {
        if mode == CutMode::Refuse {
            if !Stream::BOTH.iter().all(|stream| streams.contains(stream)) {
                return Err(ProxyError::Invalid {
                    what: format!(
                        "proxy `{proxy}` cannot refuse connections in one direction only; use drop or jam"
                    ),
                });
            }
            return self.set_enabled(proxy, false).await;
        }
        for (added, stream) in streams.iter().enumerate() {
            let Some(kind) = mode.kind() else {
                continue;
            };
            let toxic = Toxic::new(*stream, kind).named(cut_toxic_name(*stream));
            if let Err(error) = self.add_toxic(proxy, toxic).await {
                for stream in &streams[..added] {
                    // Report the first error.
                    let _ = self.remove_toxic(proxy, &cut_toxic_name(*stream)).await;
                }
                return Err(error);
            }
        }
        Ok(())
    }

    /// Removes any cut from the link and keeps other toxics. A link without a cut is no error.
    pub async fn heal(&self, proxy: &str) -> Result<(), ProxyError> {
        let info = self.proxy(proxy).await?;
        for stream in Stream::BOTH {
            let name = cut_toxic_name(stream);
            if info.toxics.iter().any(|toxic| toxic.name == name) {
                self.remove_toxic(proxy, &name).await?;
            }
        }
        if info.enabled { Ok(()) } else { self.set_enabled(proxy, true).await }
    }
}
