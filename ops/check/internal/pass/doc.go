// Package pass has the state that all steps share while they examine one Postfix instance.
//
// A pass is either a review, which has the tables before and after a change, or an audit, which has only one version. The steps report
// through it, so that every problem names its relays, file and line, and so that an entry can accept a problem with "nocheck: KIND".
package pass
