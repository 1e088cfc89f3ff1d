// Package api defines what the agent's HTTP API and its clients exchange: the types of requests and
// replies, the headers, and the kinds of errors and warnings. It contains no handlers and no client.
//
// # Protocol
//
// The API is HTTP with JSON below /v1/. Operators reach it on the agent's admin socket, and holders
// of a Token over HTTPS. The agent serves the reference as /v1/openapi.json. An error is an
// RFC 9457 problem document; see Error. Whole tables travel as entry streams (EntriesMediaType).
//
// A client sends "Expect: 100-continue" with every request that changes something. If the
// connection breaks before the agent has asked for the body, the agent has not accepted the
// request, and it is safe to send it again.
//
// # Errors and warnings
//
// An Error and a Warning state facts, and the advice is added last. Operators have a shell and the postraft command, and users of the
// web console do not, so each gets advice of their own. Three catalogs hold all of it:
//
//   - kinds.go has the exit code and the HTTP status of each Kind of error.
//   - reasons.go has the kind and the advice of each Reason for an error.
//   - warningkinds.go has the effect on mail and the advice of each WarningKind.
package api
