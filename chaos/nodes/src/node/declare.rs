//! The macro that generates the method, the request and the response for each operation on nodes.

/// Declares the trait `Node`, the enums `NodeRequest` and `NodeResponse` with a variant for each operation, and
/// `NodeRequest::dispatch`, which calls the method that a request names.
///
/// The default of each method hands its request to `Node::forward` or `Node::notify`. So a node behind an agent implements only these
/// two, and any other node only what it supports. Futures are boxed, so that callers are compiled once for all nodes.
macro_rules! declare_node {
    (
        local { $($local:tt)* }
        operations {
            $( $(#[$doc:meta])* fn $operation:ident($($argument:ident: $type:ty),*) -> $result:ty; )*
        }
        notifications {
            $( $(#[$note:meta])* fn $notification:ident($($value:ident: $value_type:ty),*); )*
        }
    ) => {
        /// One node of a store.
        #[tonic::async_trait]
        pub trait Node: Send + Sync {
            $($local)*

            /// Gets every operation that this node does not implement.
            async fn forward(&mut self, request: NodeRequest) -> Result<NodeResponse, ClusterError> {
                Err(ClusterError::unsupported(self.name(), request.name()))
            }

            /// Gets every notification that this node does not implement.
            fn notify(&mut self, _request: NodeRequest) {}

            $(
                $(#[$doc])*
                async fn $operation(&mut self, $($argument: $type),*) -> Result<$result, ClusterError> {
                    match self.forward(NodeRequest::$operation { $($argument),* }).await? {
                        NodeResponse::$operation(result) => Ok(result),
                        _ => Err(ClusterError::wrong_response(self.name())),
                    }
                }
            )*

            $(
                $(#[$note])*
                fn $notification(&mut self, $($value: $value_type),*) {
                    self.notify(NodeRequest::$notification { $($value),* });
                }
            )*
        }

        /// A call of a method of [`Node`].
        #[derive(Debug, Clone, serde::Serialize, serde::Deserialize)]
        #[allow(non_camel_case_types, reason = "variants have the names of their methods")]
        pub enum NodeRequest {
            $( $operation { $($argument: $type),* }, )*
            $( $notification { $($value: $value_type),* }, )*
        }

        /// The result of a [`NodeRequest`] that has succeeded.
        #[derive(Debug, Clone, serde::Serialize, serde::Deserialize)]
        #[allow(non_camel_case_types, reason = "variants have the names of their methods")]
        pub enum NodeResponse {
            $( $operation($result), )*
            /// The response to a notification, or to the preparation of a node.
            Done,
        }

        impl NodeRequest {
            /// The name of the request's method.
            pub fn name(&self) -> &'static str {
                match self {
                    $( NodeRequest::$operation { .. } => stringify!($operation), )*
                    $( NodeRequest::$notification { .. } => stringify!($notification), )*
                }
            }

            /// Calls the request's method on `node`.
            pub async fn dispatch(self, node: &mut dyn Node) -> Result<NodeResponse, ClusterError> {
                Ok(match self {
                    $(
                        NodeRequest::$operation { $($argument),* } => {
                            NodeResponse::$operation(node.$operation($($argument),*).await?)
                        }
                    )*
                    $(
                        NodeRequest::$notification { $($value),* } => {
                            node.$notification($($value),*);
                            NodeResponse::Done
                        }
                    )*
                })
            }
        }
    };
}

pub(super) use declare_node;
