// Package route predicts what Postfix would do with a message for one recipient, without sending it.
//
// [Tracer.Trace] is the entry point. A Tracer takes a configuration from package conf and a lookup function. A trace
// returns the SMTP reply, the destination of every copy, and the steps that led there. It keeps no state between calls and
// does no I/O except through the functions of the Tracer.
//
// # The model
//
// A message passes through stages that are named after the daemons that they model. Each stage has the parameters of its
// own service in master.cf, and hands only a plain value to the next one:
//
//	postscreen    postscreen(8)  applies the access list             client    -> a rejection, or nothing
//	smtpServer    smtpd(8)       applies the restriction lists       message   -> accessActions, or a rejection
//	cleanup       cleanup(8)     applies canonical, virtual and BCC  message   -> queueFile, or a rejection
//	queueManager  qmgr(8)        chooses a transport per recipient   queueFile -> deliveries
//	agent         smtp(8), local(8), virtual(8) and others           delivery  -> destinations
//
// A content filter returns a message to another smtpServer, and local(8) submits forwarded copies to cleanup, so the
// stages call each other recursively. Before a daemon handles a message, the trace checks that it can start.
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
//	config         the parameters of one daemon
//	recorder       the steps of the trace, and how certain its outcome is
//
// Comments that name a C file or function refer to the Postfix source.
//
// # What cannot be known
//
// The model says what it does not know. It handles missing knowledge in four ways:
//
//   - A check of something that the caller left open, such as the HELO name or the content, is skipped and listed in
//     [Result.Conditions].
//   - A check that needs the DNS, another server or an unreadable access table is skipped and listed too. If it could
//     change the outcome, [Result.Outcome] is [Unknown], whereas [Result.Result] assumes that it passes.
//   - A content filter is assumed to pass the message on unchanged, and [Result.Assumes] says to which service.
//   - If a table that decides the destination is unreadable, [Result.Result] is [Unknown]. Before the message is queued,
//     the whole trace is aborted. Later, only the affected copies get [StatusUnknown].
//
// A lookup that fails with [dict.ErrRetry] is none of these. It would fail in Postfix too, so the trace continues as
// Postfix does after a temporary error.
//
// # Limits
//
// The trace ends where another server or a command takes the message. It does not follow bounces. It is aborted when its
// lookups exceed about 16 MiB.
package route
