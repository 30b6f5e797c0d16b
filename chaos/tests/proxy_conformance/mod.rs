//! Requirements for every fault proxy.
//!
//! All cases run against the embedded proxy with direct calls, and, if requested (`.ci/run toxiproxy`), against a real toxiproxy-server.
//! Those that change or read the state of a proxy also run through the HTTP API of the embedded one, and the remote client. Times are
//! only checked against the injected minimum; the only maximum is one generous timeout for all cases.

mod control;
mod cuts;
pub(crate) mod rig;
mod traffic;

/// One test per case and implementation.
macro_rules! conformance {
    (traffic { $($traffic:tt)+ } state { $($state:tt)+ }) => {
        conformance!(embedded #[cfg(test)] $($traffic)+ $($state)+);
        conformance!(over_http #[cfg(test)] $($state)+);
        conformance!(real_server #[ignore = "needs a toxiproxy-server, installed or named by TOXIPROXY_URL"] $($traffic)+ $($state)+);
    };
    ($rig:ident #[$attribute:meta] $($module:ident::$case:ident,)+) => {
        mod $rig {
            use super::rig::{Rig, run};
            $(#[tokio::test]
            #[$attribute]
            async fn $case() {
                run(Rig::$rig().await, async |rig| super::$module::$case(rig).await).await;
            })+
        }
    };
}

conformance! {
    traffic {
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
    }
    state {
        cuts::disabling_refuses_and_enabling_serves_again,
        cuts::silence_drops_and_its_removal_closes,
        cuts::a_jam_holds_and_then_delivers_everything,
        cuts::a_changed_latency_reaches_live_connections,
        cuts::silence_in_one_direction_leaves_the_other_alone,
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
}
