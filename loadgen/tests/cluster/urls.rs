//! Every built-in store, named as its own tools name it.

use tokio::time::timeout;

use crate::common::secrets::{PASSWORD, assert_no_file_has_the_password};
use crate::common::{loadgen, words};
use crate::local_clusters::{TEST_TIMEOUT, client, execute, get, options, start};

/// The URL for `NODES` of a local cluster, and whether its keys are apart from those of the plain URL.
fn url_of(store: &str) -> (String, bool) {
    match store {
        "etcd" => (format!("http://root:{PASSWORD}@NODES/"), false),
        "redis" | "valkey" => (format!("{store}://default:{PASSWORD}@NODES/3"), true),
        "postgres" => (
            format!("jdbc:postgresql://NODES/template1?user=postgres&password={PASSWORD}&sslmode=prefer"),
            true,
        ),
        // Galera's `root` has no password, and refuses any.
        "galera" => ("mysql://root@NODES/shop?useSSL=false".to_owned(), true),
        "nats" => (format!("nats://{PASSWORD}@NODES"), false),
        "zookeeper" => (format!("zk://me:{PASSWORD}@NODES/my/app"), true),
        other => panic!("add a URL for {other}"),
    }
}

#[tokio::test]
#[ignore = "needs all built-in stores"]
async fn every_store_works_with_the_url_of_its_own_tools() {
    for store in stores::builtin::names() {
        // Debian has no package of Valkey, which uses the client of Redis.
        if store == "valkey" {
            continue;
        }
        let cluster = start(&format!("{store}://"), &options()).await.unwrap();
        let ((url, is_apart), folder) = (url_of(store), tempfile::tempdir().unwrap());
        let url = url.replace("NODES", &cluster.endpoints().join(", "));
        let load =
            words("run --rate 20 -d 1s --timeout 20s --mix put=1 --key-space 1 --key-prefix app:k --target");
        let output = loadgen(&load).arg(&url).current_dir(&folder).output();
        let output = timeout(TEST_TIMEOUT, output).await.unwrap().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && !printed.contains(PASSWORD), "{url}: {printed}");
        assert!(assert_no_file_has_the_password(folder.path()) > 2);
        let found = format!("{:?}", execute(&client(&cluster), get("app:k0")).await);
        assert_eq!(found.contains(":app:k0:"), !is_apart, "{store}: {found}");
        cluster.stop().await.unwrap();
    }
}
