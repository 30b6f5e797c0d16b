//! Reading and changing proxies and toxics, and errors.

use nodes::proxy::{ProxyError, Stream, Toxic, ToxicKind};
use scenario::testbed::CutMode;
use tokio::net::{TcpListener, TcpStream};

use super::rig::{Rig, expect_delivery, is_refused, read_to_end};

const KINDS: [ToxicKind; 7] = [
    ToxicKind::Latency { latency_ms: 10, jitter_ms: 5 },
    ToxicKind::Bandwidth { rate_kb_per_s: 100 },
    ToxicKind::SlowClose { delay_ms: 20 },
    ToxicKind::Timeout { timeout_ms: 30_000 },
    ToxicKind::ResetPeer { timeout_ms: 40 },
    ToxicKind::Slicer { average_size_bytes: 100, size_variation_bytes: 10, delay_us: 5 },
    ToxicKind::LimitData { bytes: 5000 },
];

pub(crate) async fn toxics_are_read_back_unchanged(rig: &Rig) {
    let link = rig.link().await;
    let mut given = Vec::new();
    for (at, kind) in KINDS.into_iter().enumerate() {
        for stream in Stream::BOTH {
            let mut toxic = Toxic::new(stream, kind).with_toxicity(if at % 2 == 0 { 1.0 } else { 0.25 });
            if at % 3 == 1 {
                toxic = toxic.named(format!("own-name_{at}.{stream}"));
            }
            rig.proxy.add_toxic(&link.name, toxic.clone()).await.unwrap();
            given.push(toxic);
        }
    }
    let info = rig.proxy.proxy(&link.name).await.unwrap();
    // A server may list one direction after the other; within a direction, toxics are in the order of creation.
    for stream in Stream::BOTH {
        let of = |toxics: &[Toxic]| -> Vec<Toxic> {
            toxics.iter().filter(|toxic| toxic.stream == stream).cloned().collect()
        };
        assert_eq!(of(&info.toxics), of(&given));
    }
    assert_eq!(info.toxics.len(), given.len());
    assert_eq!(info.listen, link.addr.to_string());
    assert_eq!(info.upstream, link.upstream.local_addr().unwrap().to_string());
    assert!(info.enabled);
    assert!(rig.proxy.proxies().await.unwrap().contains(&info));
    for toxic in &given {
        rig.proxy.remove_toxic(&link.name, &toxic.name).await.unwrap();
    }
    assert_eq!(rig.proxy.proxy(&link.name).await.unwrap().toxics, []);
}

pub(crate) async fn updates_are_read_back(rig: &Rig) {
    let link = rig.link().await;
    let toxic = Toxic::new(Stream::Upstream, ToxicKind::Latency { latency_ms: 10, jitter_ms: 5 });
    rig.proxy.add_toxic(&link.name, toxic.clone()).await.unwrap();
    let changed = Toxic { kind: ToxicKind::Latency { latency_ms: 20, jitter_ms: 0 }, toxicity: 0.5, ..toxic };
    rig.proxy.update_toxic(&link.name, &changed).await.unwrap();
    assert_eq!(rig.proxy.proxy(&link.name).await.unwrap().toxics, [changed]);
}

pub(crate) async fn a_redirected_proxy_keeps_its_toxics(rig: &Rig) {
    let (link, other) = (rig.link().await, rig.link().await);
    link.add(Stream::Downstream, KINDS[0]).await;
    let before = rig.proxy.proxy(&link.name).await.unwrap();
    let upstream = other.upstream.local_addr().unwrap().to_string();
    rig.proxy.redirect(&link.name, None, &upstream).await.unwrap();
    let mut client = TcpStream::connect(link.addr).await.unwrap();
    let (mut server, _) = other.upstream.accept().await.unwrap();
    expect_delivery(&mut client, &mut server, b"to the new upstream").await;

    // No connection begins at this address, so the port stays free.
    let free = TcpListener::bind("127.0.0.2:0").await.unwrap().local_addr().unwrap();
    rig.proxy.set_enabled(&link.name, false).await.unwrap();
    let listen = free.to_string();
    rig.proxy.redirect(&link.name, Some(&listen), &upstream).await.unwrap();
    assert!(is_refused(free).await, "it is still disabled");
    rig.proxy.set_enabled(&link.name, true).await.unwrap();
    assert!(is_refused(link.addr).await);
    let now = rig.proxy.proxy(&link.name).await.unwrap();
    assert_eq!((&now.listen, &now.upstream), (&listen, &upstream));
    assert_eq!(now.toxics, before.toxics);
    TcpStream::connect(free).await.unwrap();
}

pub(crate) async fn resetting_one_proxy_leaves_the_other(rig: &Rig) {
    let (one, other) = (rig.link().await, rig.link().await);
    for link in [&one, &other] {
        link.add(Stream::Downstream, KINDS[0]).await;
        rig.proxy.set_enabled(&link.name, false).await.unwrap();
    }
    rig.proxy.reset(&one.name).await.unwrap();
    let info = rig.proxy.proxy(&one.name).await.unwrap();
    assert!(info.enabled && info.toxics.is_empty(), "{info:?}");
    let info = rig.proxy.proxy(&other.name).await.unwrap();
    assert!(!info.enabled && info.toxics.len() == 1, "{info:?}");
}

pub(crate) async fn resetting_all_proxies_can_be_repeated(rig: &Rig) {
    let (one, other) = (rig.link().await, rig.link().await);
    one.add(Stream::Downstream, KINDS[0]).await;
    one.add(Stream::Upstream, KINDS[1]).await;
    rig.proxy.set_enabled(&other.name, false).await.unwrap();
    for _ in 0..3 {
        rig.proxy.reset_all().await.unwrap();
        for link in [&one, &other] {
            let info = rig.proxy.proxy(&link.name).await.unwrap();
            assert!(info.enabled && info.toxics.is_empty(), "{info:?}");
        }
    }
    let (mut client, mut server) = other.pair().await;
    expect_delivery(&mut client, &mut server, b"x").await;
    rig.proxy.reset_all().await.unwrap();
    expect_delivery(&mut client, &mut server, b"a reset without faults cuts nothing").await;
}

pub(crate) async fn deletion_closes_the_port(rig: &Rig) {
    let link = rig.link().await;
    let (mut client, mut server) = link.pair().await;
    expect_delivery(&mut client, &mut server, b"x").await;
    rig.proxy.delete(&link.name).await.unwrap();
    assert!(is_refused(link.addr).await);
    assert_eq!(read_to_end(&mut client).await.0, b"");
    assert_eq!(read_to_end(&mut server).await.0, b"");
    let error = rig.proxy.proxy(&link.name).await.unwrap_err();
    assert!(matches!(error, ProxyError::ProxyNotFound { .. }), "{error}");
    // The name can be used again.
    rig.proxy.create(&link.name, &link.upstream.local_addr().unwrap().to_string()).await.unwrap();
}

pub(crate) async fn invalid_calls_have_distinct_errors(rig: &Rig) {
    let link = rig.link().await;
    let name = link.name.as_str();
    let toxic = Toxic::new(Stream::Upstream, KINDS[0]);
    let proxy = &rig.proxy;

    let error = proxy.create(name, "127.0.0.1:1").await.unwrap_err();
    assert!(matches!(error, ProxyError::ProxyExists { .. }), "{error}");
    for error in [
        proxy.set_enabled("missing", true).await.unwrap_err(),
        proxy.add_toxic("missing", toxic.clone()).await.unwrap_err(),
        proxy.remove_toxic("missing", "x").await.unwrap_err(),
        proxy.reset("missing").await.unwrap_err(),
        proxy.delete("missing").await.unwrap_err(),
        proxy.counters("missing").await.unwrap_err(),
    ] {
        assert!(matches!(error, ProxyError::ProxyNotFound { .. }), "{error}");
    }
    for error in [
        proxy.remove_toxic(name, "nothing").await.unwrap_err(),
        proxy.update_toxic(name, &toxic).await.unwrap_err(),
    ] {
        assert!(matches!(error, ProxyError::ToxicNotFound { .. }), "{error}");
    }
    proxy.add_toxic(name, toxic.clone()).await.unwrap();
    let error = proxy.add_toxic(name, toxic.clone()).await.unwrap_err();
    assert!(matches!(error, ProxyError::ToxicExists { .. }), "{error}");
    let other_type = Toxic { kind: KINDS[1], ..toxic.clone() };
    for error in [
        proxy.update_toxic(name, &other_type).await.unwrap_err(),
        proxy.add_toxic(name, toxic.clone().named("a").with_toxicity(1.5)).await.unwrap_err(),
        proxy.add_toxic(name, toxic.clone().named("a/b")).await.unwrap_err(),
        proxy.create("a b", "127.0.0.1:1").await.unwrap_err(),
    ] {
        assert!(matches!(error, ProxyError::Invalid { .. }), "{error}");
    }
    // With a port that is in use, whatever the error, no such proxy exists afterwards.
    proxy.create_at("taken", &link.addr.to_string(), "127.0.0.1:1").await.unwrap_err();
    let error = proxy.proxy("taken").await.unwrap_err();
    assert!(matches!(error, ProxyError::ProxyNotFound { .. }), "{error}");
    assert_eq!(proxy.proxy(name).await.unwrap().toxics, [toxic], "invalid calls change nothing");
}

pub(crate) async fn two_proxies_do_not_disturb_each_other(rig: &Rig) {
    let (cut, whole) = (rig.link().await, rig.link().await);
    let (mut client, mut server) = whole.pair().await;
    rig.proxy.cut(&cut.name, CutMode::Drop, &Stream::BOTH).await.unwrap();
    expect_delivery(&mut client, &mut server, b"w").await;
    rig.proxy.set_enabled(&cut.name, false).await.unwrap();
    expect_delivery(&mut client, &mut server, b"x").await;
    rig.proxy.delete(&cut.name).await.unwrap();
    expect_delivery(&mut server, &mut client, b"y").await;
}

pub(crate) async fn shutdown_deletes_all_proxies(rig: &Rig) {
    let link = rig.link().await;
    let (mut client, mut server) = link.pair().await;
    expect_delivery(&mut client, &mut server, b"x").await;
    rig.proxy.shutdown().await;
    assert!(is_refused(link.addr).await);
    assert_eq!(read_to_end(&mut client).await.0, b"");
    assert_eq!(read_to_end(&mut server).await.0, b"");
    let error = rig.proxy.create("late", "127.0.0.1:1").await.unwrap_err();
    assert!(matches!(error, ProxyError::ShutDown), "{error}");
}
