// Package check finds the faults in lookup tables that make mail bounce, wait or escape a rule.
//
// [Review] reports the problems that a change would introduce, and [Audit] all that exist. Both work on immutable versions of the tables,
// and know nothing about clusters. Package review applies them to the relays of a cluster, and package offline to plain files.
//
// # Method
//
// The role of a table follows from the parameters that name it. Mail for an existing address is traced with package route, before and after
// the change, and what has got worse without being asked for is a problem. Only what no trace can show has a rule of its own.
//
// Each step is a package below internal, and knows nothing of the others. This package runs them, on the site that package model describes:
//
//   - lint finds keys that never match, and values that Postfix does not understand.
//   - aliases follows each alias to its recipients.
//   - effects traces the existing addresses of a domain that a catch-all, a route or a rule concerns.
//   - services asks each SMTP service whether it relays for strangers, and whether mail flows in and out.
//   - settings audits main.cf and master.cf.
//
// # Certainty
//
// A false alarm is worse than a miss, because it teaches people to ignore the reports. A problem is claimed only where this host is
// authoritative, and only if every table that the answer depends on could be read. What remains undecided is reported too, with the kind
// api.Unchecked.
package check
