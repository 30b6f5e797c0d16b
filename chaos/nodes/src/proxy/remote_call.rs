//! The calls of Toxiproxy's HTTP API that this program makes.

use serde_json::{Map, Value, json};

use super::{Toxic, ToxicKind};

/// A call to a toxiproxy-server. The first text of each variant is the name of a proxy.
#[derive(Debug, Clone, Copy)]
pub(super) enum Call<'a> {
    Version,
    List,
    Get(&'a str),
    Create { name: &'a str, listen: &'a str, upstream: &'a str },
    Redirect { name: &'a str, listen: &'a str, upstream: &'a str, enabled: bool },
    SetEnabled(&'a str, bool),
    Delete(&'a str),
    AddToxic(&'a str, &'a Toxic),
    UpdateToxic(&'a str, &'a Toxic),
    RemoveToxic(&'a str, &'a str),
    ResetAll,
}

impl Call<'_> {
    /// The method, the path and the body of the request.
    pub(super) fn request(self) -> (&'static str, String, Option<Value>) {
        match self {
            Call::Version => ("GET", "version".to_owned(), None),
            Call::List => ("GET", "proxies".to_owned(), None),
            Call::Get(name) => ("GET", format!("proxies/{name}"), None),
            Call::Create { name, listen, upstream } => {
                let body = json!({ "name": name, "listen": listen, "upstream": upstream, "enabled": true });
                ("POST", "proxies".to_owned(), Some(body))
            }
            Call::Redirect { name, listen, upstream, enabled } => {
                let body = json!({ "listen": listen, "upstream": upstream, "enabled": enabled });
                ("POST", format!("proxies/{name}"), Some(body))
            }
            Call::SetEnabled(name, enabled) => {
                ("POST", format!("proxies/{name}"), Some(json!({ "enabled": enabled })))
            }
            Call::Delete(name) => ("DELETE", format!("proxies/{name}"), None),
            Call::AddToxic(proxy, toxic) => {
                let body = json!({
                    "name": toxic.name,
                    "type": toxic.kind.type_name(),
                    "stream": toxic.stream.as_str(),
                    "toxicity": toxic.toxicity,
                    "attributes": attributes(&toxic.kind),
                });
                ("POST", format!("proxies/{proxy}/toxics"), Some(body))
            }
            Call::UpdateToxic(proxy, toxic) => {
                let body = json!({ "toxicity": toxic.toxicity, "attributes": attributes(&toxic.kind) });
                ("POST", format!("proxies/{proxy}/toxics/{}", toxic.name), Some(body))
            }
            Call::RemoveToxic(proxy, toxic) => ("DELETE", format!("proxies/{proxy}/toxics/{toxic}"), None),
            Call::ResetAll => ("POST", "reset".to_owned(), None),
        }
    }
}

fn attributes(kind: &ToxicKind) -> Value {
    let pairs = kind.attributes().into_iter();
    Value::Object(pairs.map(|(name, value)| (name.to_owned(), Value::from(value))).collect::<Map<_, _>>())
}
