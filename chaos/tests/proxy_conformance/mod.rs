//! Requirements for every fault proxy.
//!
//! The same cases run against the embedded proxy with direct calls, against the embedded proxy through its HTTP API
//! and the remote client, and, if requested (`.ci/run toxiproxy`), against a real toxiproxy-server. Times are
//! only checked against the injected minimum; the only maximum is one generous timeout for all cases.

mod control;
mod cuts;
mod rig;
mod traffic;

/// One test per case and implementation.
macro_rules! conformance {
    ($($module:ident::$case:ident,)+) => {
        mod embedded {
            use super::{control, cuts, rig, traffic};

            $(#[tokio::test]
            async fn $case() {
                rig::run(rig::Rig::embedded(), async |rig| $module::$case(rig).await).await;
            })+
        }

        mod over_http {
            use super::{control, cuts, rig, traffic};

            $(#[tokio::test]
            async fn $case() {
                rig::run(rig::Rig::over_http().await, async |rig| $module::$case(rig).await).await;
            })+
        }

        mod real_server {
            use super::{control, cuts, rig, traffic};

            $(#[tokio::test]
            #[ignore = "needs a toxiproxy-server, installed or named by TOXIPROXY_URL"]
            async fn $case() {
                rig::run(rig::Rig::real_server().await, async |rig| $module::$case(rig).await).await;
            })+
        }
    };
}

conformance! {
    traffic::bytes_pass_both_ways,
    traffic::latency_delays_each_direction_by_itself,
    traffic::latency_keeps_pipelining_and_order,
    traffic::bandwidth_limits_the_rate,
    traffic::slicer_keeps_every_byte,
    traffic::slow_close_delays_the_end,
    traffic::limit_data_is_exact,
    traffic::timeout_closes_after_its_time,
    traffic::reset_peer_resets,
    traffic::a_megabyte_survives_every_combination,
    traffic::fifty_connections_at_once,
    traffic::a_dead_upstream_shows_as_a_closed_connection,
    cuts::disabling_refuses_and_enabling_serves_again,
    cuts::silence_drops_and_its_removal_closes,
    cuts::a_jam_holds_and_then_delivers_everything,
    cuts::a_changed_latency_reaches_live_connections,
    cuts::one_way_upstream_leaves_downstream_alone,
    cuts::one_way_downstream_leaves_upstream_alone,
    cuts::each_mode_of_cut_heals,
    cuts::a_cut_that_fails_half_way_is_undone,
    control::toxics_are_read_back_unchanged,
    control::updates_are_read_back,
    control::a_redirected_proxy_keeps_its_toxics,
    control::resetting_one_proxy_leaves_the_other,
    control::resetting_all_proxies_can_be_repeated,
    control::deletion_closes_the_port,
    control::invalid_calls_have_distinct_errors,
    control::two_proxies_do_not_disturb_each_other,
    control::shutdown_deletes_all_proxies,
}
