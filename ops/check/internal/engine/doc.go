// Package engine runs the steps of a check in order, for each instance of a site.
//
// [Review] gives the changed entries to the steps, and [Audit] all entries, with those of the relay's local tables. [ReviewFully] makes
// the two agree. The steps know nothing of each other: what one needs from another passes through this package.
package engine
