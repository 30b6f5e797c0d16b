//! Cutting and healing links with open connections.

use std::time::{Duration, Instant};

use nodes::proxy::{ProxyError, Stream, Toxic, ToxicKind};
use scenario::testbed::CutMode;
use tokio::io::AsyncReadExt as _;

use super::rig::{HOLD, Rig, SILENCE, expect_delivery, is_refused, read_to_end, receive, send};

pub(crate) async fn disabling_refuses_and_enabling_serves_again(rig: &Rig) {
    let link = rig.link().await;
    let (mut client, mut server) = link.pair().await;
    expect_delivery(&mut client, &mut server, b"x").await;
    for _ in 0..2 {
        rig.proxy.set_enabled(&link.name, false).await.unwrap();
        assert!(!rig.proxy.proxy(&link.name).await.unwrap().enabled);
        assert!(is_refused(link.addr).await);
    }
    assert_eq!(read_to_end(&mut client).await.0, b"", "the client's connection is closed");
    assert_eq!(read_to_end(&mut server).await.0, b"", "the server's connection is closed");
    for _ in 0..2 {
        rig.proxy.set_enabled(&link.name, true).await.unwrap();
    }
    let (mut client, mut server) = link.pair().await;
    expect_delivery(&mut client, &mut server, b"at the old address").await;
}

pub(crate) async fn silence_drops_and_its_removal_closes(rig: &Rig) {
    let link = rig.link().await;
    let (mut client, mut server) = link.pair().await;
    expect_delivery(&mut client, &mut server, b"before").await;
    link.add(Stream::Upstream, SILENCE).await;
    send(&mut client, b"lost").await;
    link.remove(Stream::Upstream, SILENCE).await;
    assert_eq!(read_to_end(&mut server).await.0, b"", "dropped bytes are not delivered later");
    assert_eq!(read_to_end(&mut client).await.0, b"");
    let (mut client, mut server) = link.pair().await;
    expect_delivery(&mut client, &mut server, b"after").await;
}

pub(crate) async fn a_jam_holds_and_then_delivers_everything(rig: &Rig) {
    let link = rig.link().await;
    let (mut client, mut server) = link.pair().await;
    expect_delivery(&mut client, &mut server, b"before").await;
    link.add(Stream::Upstream, HOLD).await;
    send(&mut client, b"held one, ").await;
    send(&mut client, b"held two").await;
    let mut byte = [0];
    let received = tokio::time::timeout(Duration::from_millis(200), server.read(&mut byte)).await;
    assert!(received.is_err(), "a jammed link delivered a byte");
    link.remove(Stream::Upstream, HOLD).await;
    assert_eq!(receive(&mut server, 18).await, b"held one, held two");
    expect_delivery(&mut client, &mut server, b"on the same connection").await;
}

pub(crate) async fn a_changed_latency_reaches_live_connections(rig: &Rig) {
    let link = rig.link().await;
    let (mut client, mut server) = link.pair().await;
    link.add(Stream::Upstream, HOLD).await;
    send(&mut client, b"x").await;
    let shorter = ToxicKind::Latency { latency_ms: 80, jitter_ms: 0 };
    rig.proxy.update_toxic(&link.name, &Toxic::new(Stream::Upstream, shorter)).await.unwrap();
    assert_eq!(receive(&mut server, 1).await, b"x");
    let sent = Instant::now();
    expect_delivery(&mut client, &mut server, b"y").await;
    assert!(sent.elapsed() >= Duration::from_millis(80));
}

pub(crate) async fn silence_in_one_direction_leaves_the_other_alone(rig: &Rig) {
    for stream in Stream::BOTH {
        let link = rig.link().await;
        let (client, server) = link.pair().await;
        let (mut muted, mut other) =
            if stream == Stream::Upstream { (client, server) } else { (server, client) };
        link.add(stream, SILENCE).await;
        send(&mut muted, b"lost").await;
        expect_delivery(&mut other, &mut muted, b"received").await;
        link.remove(stream, SILENCE).await;
        assert_eq!(read_to_end(&mut other).await.0, b"");
    }
}

pub(crate) async fn each_mode_of_cut_heals(rig: &Rig) {
    for mode in [CutMode::Drop, CutMode::Refuse, CutMode::Jam] {
        let link = rig.link().await;
        // An existing toxic, which has to stay.
        link.add(Stream::Upstream, ToxicKind::Latency { latency_ms: 1, jitter_ms: 0 }).await;
        let before = rig.proxy.proxy(&link.name).await.unwrap();
        let (mut client, mut server) = link.pair().await;
        expect_delivery(&mut client, &mut server, b"before").await;
        rig.proxy.cut(&link.name, mode, &Stream::BOTH).await.unwrap();
        match mode {
            CutMode::Refuse => assert!(is_refused(link.addr).await),
            CutMode::Drop | CutMode::Jam => send(&mut client, b"meanwhile").await,
        }
        rig.proxy.heal(&link.name).await.unwrap();
        rig.proxy.heal(&link.name).await.unwrap();
        assert_eq!(rig.proxy.proxy(&link.name).await.unwrap(), before, "{mode} leaves no toxics behind");
        match mode {
            CutMode::Jam => assert_eq!(receive(&mut server, 9).await, b"meanwhile"),
            CutMode::Drop | CutMode::Refuse => {
                assert_eq!(read_to_end(&mut server).await.0, b"", "{mode} ends the connections");
                (client, server) = link.pair().await;
            }
        }
        expect_delivery(&mut client, &mut server, b"after").await;
    }
}

pub(crate) async fn a_cut_that_fails_half_way_is_undone(rig: &Rig) {
    let link = rig.link().await;
    let in_the_way = Toxic::new(Stream::Downstream, SILENCE).named("cut_downstream");
    rig.proxy.add_toxic(&link.name, in_the_way.clone()).await.unwrap();
    let error = rig.proxy.cut(&link.name, CutMode::Drop, &Stream::BOTH).await.unwrap_err();
    assert!(matches!(error, ProxyError::ToxicExists { .. }), "{error}");
    assert_eq!(rig.proxy.proxy(&link.name).await.unwrap().toxics, [in_the_way]);
    let error = rig.proxy.cut(&link.name, CutMode::Refuse, &[Stream::Upstream]).await.unwrap_err();
    assert!(matches!(error, ProxyError::Invalid { .. }), "{error}");
}
