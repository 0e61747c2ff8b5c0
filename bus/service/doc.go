// Package service lets programs control a node. It is a NATS micro service, so the nats command
// line and any other NATS client can use it without code of regent.
//
//	nats micro info regent
//	nats request regent.default.api.node1=40lxw.status ''
//	nats request regent.default.api.node1=40lxw.start '{"app":"myapp"}'
//
// The service is called "regent" and has one instance for each node. The metadata name the node,
// the cluster and the session. Each verb is its own endpoint. Requests and replies are JSON
// objects. A reply contains "schema":1. An error has the headers of micro services,
// Nats-Service-Error and Nats-Service-Error-Code; the body repeats them.
//
//	400  the request is malformed; the message names the field
//	403  the login is not valid
//	404  unknown app or node
//	409  refused, in the words of OTP: already started, not started, ...
//	413  the reply is larger than NATS carries; ask for a compressed one
//	500  a fault of the node
//	503  no quorum, too many requests, or the node is stopping
//
// Promises:
//
//   - Exactly one instance does a request.
//   - A start that blocks does not delay a status. Requests wait for each other only inside the
//     node.
//   - While there is a connection, every accepted request is answered, at the latest when the
//     service stops.
//
// An answer can still get lost. A client without an answer ([ErrUnanswered]) doesn't know whether
// the node did the request.
//
// [Client] sends requests. [Control] does the work of each verb.
package service
