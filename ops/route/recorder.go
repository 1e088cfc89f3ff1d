package route

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// errAborted is returned by every lookup after the trace has been aborted.
var errAborted = errors.New("trace aborted")

// A recorder collects the steps of a trace, and tracks how certain its outcome is.
//
// An abort is sticky, like the error of a bufio.Writer: later steps are dropped, later lookups fail with errAborted,
// and the outcome is Unknown. A function that aborts the trace can therefore return any harmless value, and its callers
// need no error path of their own.
type recorder struct {
	steps []Step
	seen  map[stepID]bool // the steps recorded so far
	muted bool            // see mute

	skippedChecks []string // the checks that were not evaluated, without duplicates
	abortReason   string   // empty unless the trace has been aborted
	mayReject     bool     // a skipped check could reject the message
	inconclusive  bool     // a skipped check could change any outcome, even a rejection
}

// A stepID identifies steps that would tell the reader the same thing.
type stepID struct {
	parameter string
	table     string
	why       string // in lower case, because some daemons fold an address and others do not
}

// A condition is a check that the model cannot evaluate.
type condition struct {
	parameter string // the main.cf parameter that configures the check, if there is one
	check     string // the name for Result.Unless
	reason    string // a clause that says why the check cannot be evaluated
}

// Reasons for skipping a check of something that the Mail leaves open.
const (
	reasonNoSender = "no sender was given"
	reasonNoClient = "no client was given"
)

func newRecorder() *recorder {
	return &recorder{
		steps: []Step{},
		seen:  make(map[stepID]bool),
	}
}

// record appends a step, even while the recorder is muted. It drops duplicates, because several daemons repeat the same
// lookups.
func (r *recorder) record(step Step) {
	id := stepID{
		parameter: step.Parameter,
		table:     step.Table,
		why:       strings.ToLower(step.Why),
	}
	if r.aborted() || r.seen[id] {
		return
	}
	r.seen[id] = true
	r.steps = append(r.steps, step)
}

// recordRoutine appends a step unless the recorder is muted.
func (r *recorder) recordRoutine(step Step) {
	if !r.muted {
		r.record(step)
	}
}

// explain records a routine step that involves no lookup. The parameter may be empty.
func (r *recorder) explain(parameter, format string, args ...any) {
	r.recordRoutine(Step{
		Parameter: parameter,
		Why:       fmt.Sprintf(format, args...),
	})
}

// mute suppresses routine steps until the returned function is called. Failures and skipped checks are still recorded.
func (r *recorder) mute() (restore func()) {
	wasMuted := r.muted
	r.muted = true
	return func() { r.muted = wasMuted }
}

// skip records a check that cannot be evaluated. The trace continues as if the check had made no decision. Skipping
// alone leaves the outcome certain; see markMayReject and markInconclusive.
func (r *recorder) skip(c condition) {
	r.record(Step{
		Parameter: c.parameter,
		Why:       fmt.Sprintf("What %s does is not known: %s.", c.check, c.reason),
		Unknown:   true,
	})
	if !slices.Contains(r.skippedChecks, c.check) {
		r.skippedChecks = append(r.skippedChecks, c.check)
	}
}

// markMayReject notes that a skipped check could reject the message. From then on, only a rejection is certain.
func (r *recorder) markMayReject() {
	r.mayReject = true
}

// markInconclusive notes that a skipped check could change any outcome.
func (r *recorder) markInconclusive() {
	r.inconclusive = true
}

// isCertain reports whether outcome holds regardless of the skipped checks.
func (r *recorder) isCertain(outcome Outcome) bool {
	if r.inconclusive {
		return false
	}
	return outcome == Rejected || !r.mayReject
}

// abort ends the trace with the outcome Unknown, and records why as its last step. Only the first abort counts.
func (r *recorder) abort(parameter, why string) {
	r.abortAt(Step{
		Parameter: parameter,
		Why:       why,
	})
}

// abortAt is like abort, for a step that also names a table and a key.
func (r *recorder) abortAt(step Step) {
	if r.aborted() {
		return
	}
	step.Unknown = true
	r.record(step)
	r.abortReason = step.Why
}

// aborted reports whether the trace has been aborted.
func (r *recorder) aborted() bool {
	return r.abortReason != ""
}

// beginAdvisory starts lookups that only inform the reader, and returns the function that ends them. Their steps are
// kept, but they can neither abort the trace nor make it inconclusive.
func (r *recorder) beginAdvisory() (end func()) {
	abortReason := r.abortReason
	inconclusive := r.inconclusive
	return func() {
		r.abortReason = abortReason
		r.inconclusive = inconclusive
	}
}
