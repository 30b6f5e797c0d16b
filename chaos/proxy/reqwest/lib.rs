//! Takes the place of reqwest below `toxiproxy_rust`, which turns on its default features, and with them OpenSSL.
//!
//! Unlike reqwest, it ignores `HTTP_PROXY`: a toxiproxy-server is called at the address that the user has named.

#![allow(missing_docs, reason = "the names are those of reqwest")]

use std::convert::Infallible;
use std::str::FromStr;

/// An `http://` origin, and then its path.
pub struct Url(String);

impl FromStr for Url {
    type Err = Infallible;

    fn from_str(origin: &str) -> Result<Url, Infallible> {
        Ok(Url(origin.to_owned()))
    }
}

impl Url {
    pub fn set_scheme(&mut self, _http: &str) -> Result<(), Infallible> {
        Ok(())
    }

    pub fn set_path(&mut self, path: &str) {
        self.0 = format!("{}/{}", self.0, path.trim_start_matches('/'));
    }
}

pub mod blocking {
    use std::io::{self, Read};
    use std::time::Duration;

    use ureq::http::{Method, Request, request};
    use ureq::{Agent, BodyReader, Error};

    use crate::Url;

    #[derive(Debug)]
    pub struct Client(Agent);

    pub struct RequestBuilder {
        agent: Agent,
        head: request::Builder,
        body: String,
    }

    pub struct Response(BodyReader<'static>);

    impl Client {
        #[allow(clippy::new_without_default)]
        pub fn new() -> Client {
            let config = Agent::config_builder().proxy(None).user_agent("").http_status_as_error(false);
            Client(config.timeout_global(Some(Duration::from_secs(30))).build().new_agent())
        }

        pub fn get(&self, url: Url) -> RequestBuilder {
            self.request(Method::GET, url)
        }

        pub fn post(&self, url: Url) -> RequestBuilder {
            self.request(Method::POST, url)
        }

        pub fn delete(&self, url: Url) -> RequestBuilder {
            self.request(Method::DELETE, url)
        }

        fn request(&self, method: Method, url: Url) -> RequestBuilder {
            let head = Request::builder().method(method).uri(url.0);
            RequestBuilder { agent: self.0.clone(), head, body: String::new() }
        }
    }

    impl RequestBuilder {
        pub fn header(self, name: &str, value: &str) -> RequestBuilder {
            RequestBuilder { head: self.head.header(name, value), ..self }
        }

        pub fn body(self, body: String) -> RequestBuilder {
            RequestBuilder { body, ..self }
        }

        pub fn send(self) -> Result<Response, Error> {
            Ok(Response(self.agent.run(self.head.body(self.body)?)?.into_body().into_reader()))
        }
    }

    impl Response {
        pub fn json<T: serde::de::DeserializeOwned>(self) -> serde_json::Result<T> {
            serde_json::from_reader(self.0)
        }
    }

    impl Read for Response {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            self.0.read(buffer)
        }
    }
}
