//! The clients of the built-in stores, for a store that speaks the protocol of one of them.

use std::sync::Arc;

use storefile::{Placeholders, StoreFile};

use crate::store::Settings;
use crate::target::Target;

/// The client with this name, with the settings under `client.with`.
pub(super) fn client(
    file: &'static StoreFile,
    name: &str,
    settings: &Settings,
) -> Result<Arc<dyn Target>, String> {
    let plain = crate::targets().into_iter().find(|target| target.scheme() == name);
    let plain = plain.ok_or_else(|| format!("there is no built-in client `{name}`"))?;
    let is_other = !file.is_built_in() && file.guarantees_of.is_none();
    let plain = plain.for_other_store().filter(|_| is_other).unwrap_or(plain);
    let (known, values) = (plain.client_settings(), Placeholders::without_nodes(file, settings));
    let mut own = Settings::new();
    for (setting, text) in &file.client.with {
        if !known.contains(&setting.as_str()) {
            let allowed = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
            let place = file.cite(text.location());
            return Err(format!(
                "the client `{name}` has no setting `{setting}` ({place}); it has {allowed}"
            ));
        }
        own.insert(setting.clone(), values.fill(0, text));
    }
    own.retain(|_, value| !value.is_empty());
    if own.is_empty() {
        return Ok(plain);
    }
    let configured = plain.with_settings(&own);
    configured.map_err(|reason| {
        if file.is_built_in() {
            return reason;
        }
        format!("{reason} (`client.with` in {})", file.cite(file.client.location()))
    })
}

#[cfg(test)]
mod tests {
    use storefile::model::BUILTIN_CLIENTS;

    use super::*;
    use crate::store::settings::of;

    fn file(client: &str) -> &'static StoreFile {
        let text = format!(
            "name: a\nports: [p]\nsettings: {{ w: '' }}\nnode: {{ command: [a, '{{p}}'] }}\nclient: {client}\n"
        );
        StoreFile::parse("a.yaml".as_ref(), &text).unwrap()
    }

    #[test]
    fn each_name_that_a_file_may_use_is_a_client() {
        for name in BUILTIN_CLIENTS {
            let client = client(file(&format!("{{ builtin: {name} }}")), name, &Settings::new());
            assert_eq!(client.unwrap().scheme(), *name);
        }
    }

    #[test]
    fn a_file_that_is_compiled_in_is_not_cited() {
        let text = &file("{ builtin: redis, with: { wait: many } }").text;
        let refused = client(StoreFile::built_in("a", text), "redis", &Settings::new());
        assert!(!refused.unwrap_err().contains("a.yaml"));
    }

    #[test]
    fn only_another_store_than_redis_is_read_without_getex() {
        for (more, is_repeated) in [("", true), ("\nguarantees_of: redis", false)] {
            let client = client(file(&format!("{{ builtin: redis }}{more}")), "redis", &Settings::new());
            let (mut codec, mut out) = (client.unwrap().codec(None).unwrap(), Vec::new());
            codec.call(0, &crate::call::Call::Get { key: "k".into() }, false, &mut Vec::new());
            codec.decode(b"-ERR unknown command 'GETEX'\r\n", &mut out).unwrap();
            assert_eq!(out.starts_with(b"*2\r\n$3\r\nGET\r\n"), is_repeated);
        }
    }

    #[test]
    fn only_its_own_settings_reach_a_client() {
        let waiting = file("{ builtin: redis, with: { wait: '{with.w}' } }");
        let with = |value| client(waiting, "redis", &of(&[("w", value)])).map(drop);
        assert_eq!((with(""), with("2")), (Ok(()), Ok(())));
        assert!(with("many").unwrap_err().ends_with("(`client.with` in a.yaml:5)"));
        let wrong = client(file("{ builtin: redis, with: { save: 1 } }"), "redis", &Settings::new());
        assert_eq!(
            wrong.unwrap_err(),
            "the client `redis` has no setting `save` (a.yaml:5); it has wait, db, ask-sentinels, sentinels, sentinel-user, sentinel-password, has-room"
        );
    }
}
