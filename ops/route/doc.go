// Package route predicts what Postfix would do with a message for one recipient, without sending it.
//
// [Trace] is the entry point. It takes the main.cf parameters and a lookup function, and returns the SMTP reply, the
// final recipients with their transports, and the steps that led there. It keeps no state between calls and does no I/O
// except through the functions in [Postfix].
//
// # The model
//
// A message passes through three stages, each named after the daemon that it models. A stage hands only a plain value
// to the next one:
//
//	smtpServer    smtpd(8)    applies the restriction lists        envelope  -> accessActions, or a rejection
//	cleanup       cleanup(8)  applies canonical, virtual and BCC   envelope  -> queueFile, or a rejection
//	queueManager  qmgr(8)     chooses a transport per recipient    queueFile -> deliveries
//
// The stages share these services. Each service depends only on those listed after it:
//
//	resolver       trivial-rewrite(8): the address class, transport and next hop of an address
//	rewriter       trivial-rewrite(8): the standard user@domain form of an address
//	addressFinder  the order of keys in virtual(5) and canonical(5)
//	listMatcher    lists such as mydestination and mynetworks
//	searcher       a sequence of keys in a sequence of tables
//	tableReader    one key in one table
//	privacy        what the caller may see
//	config         main.cf parameters
//	recorder       the steps of the trace, and how certain its outcome is
//
// Comments that name a C file or function refer to the Postfix source.
//
// # What cannot be known
//
// The model never guesses. It handles missing knowledge in three ways:
//
//   - A check of something that the caller left open, such as the HELO name or the content, is skipped and listed in
//     [Result.Unless].
//   - A check that needs the DNS or another server is skipped and listed too. If it could change the outcome, the
//     outcome is [Unknown], and [Result.Otherwise] says what happens if the check makes no decision.
//   - If the route itself cannot be determined, for example because a table is unreadable, the trace is aborted. The
//     outcome is [Unknown], and [Result.Summary] gives the reason.
//
// A lookup that fails with [dict.ErrRetry] is none of these. It would fail in Postfix too, so the trace continues as
// Postfix does after a temporary error.
//
// # Limits
//
// The trace ends at the transport: it does not follow a message through a content filter or local(8). It is aborted at
// an address that needs quoting or has a source route, and when its lookups exceed about 16 MiB.
package route
