// Package findings collects the problems that the steps of a check find, and turns them into a report.
//
// A problem that several relays have appears once, with the names of all. A problem in an entry that the caller may not see is only
// counted. The collector has a limit, at which the steps stop and count the remaining entries as unchecked.
package findings
