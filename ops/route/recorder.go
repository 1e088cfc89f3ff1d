package route

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"postraft/ops/route/conf"
)

// maxMainSteps is how many steps of one parameter count as main steps. Further ones, as for the members of a large
// alias, are details.
const maxMainSteps = 5

// errAborted is returned by every lookup after the trace has been aborted.
var errAborted = errors.New("trace aborted")

// A recorder collects the steps of a trace, and tracks how certain its outcome is.
//
// An abort is sticky, like the error of a bufio.Writer: later steps are dropped, later lookups fail with errAborted,
// and the outcome is Unknown. A function that aborts the trace can therefore return any harmless value, and its callers
// need no error path of their own.
type recorder struct {
	brief     bool // no steps are kept
	steps     []Step
	seen      map[stepID]bool // the steps recorded so far
	mainSteps map[string]int  // their number by parameter, without details
	muted     bool            // see mute

	// finding is the latest main step. When a daemon refuses a message, this step has said why.
	finding finding

	conditions  []Condition // without duplicates
	assumptions []string    // sentences, without duplicates
	problems    []conf.Problem

	certainty

	// unreadable is true if a copy could not be followed to its end because of a table or file.
	unreadable bool
}

// certainty is what decides whether the outcome is Unknown.
type certainty struct {
	skippedChecks []string // the names for Result.Unless, without duplicates
	abortReason   finding  // the zero value unless the trace has been aborted
	abortIsHidden bool     // the abort only protects an entry that the caller may not see
	mayReject     bool     // a skipped check could reject the message
	inconclusive  bool     // a skipped check could change any outcome, even a rejection
}

// A stepID identifies steps that would tell the reader the same thing.
type stepID struct {
	parameter string
	table     string
	why       string // in lower case, because some daemons fold an address and others do not
}

// A finding is the explanation of a step. It is formatted only when it is needed.
type finding struct {
	cause     Cause
	parameter string
	format    string
	args      []any
}

func (f finding) sentence() string {
	return fmt.Sprintf(f.format, f.args...)
}

// without returns the finding with an empty string in place of each argument that is the address.
func (f finding) without(address string) finding {
	f.args = slices.Clone(f.args)
	for i, arg := range f.args {
		if text, isText := arg.(string); isText && text == address {
			f.args[i] = ""
		}
	}
	return f
}

// A condition is a check that the model cannot evaluate.
type condition struct {
	parameter string // the main.cf parameter that configures the check, if there is one
	check     string
	reason    string // a clause that says why the check cannot be evaluated
	label     string // the name for Result.Unless, if it differs from check
	needs     Input  // see Condition.Needs
	onlyWarns bool   // the check cannot change the result
}

// reasonExternal is a reason for skipping a check.
const reasonExternal = "an external program inspects the message"

// reasonsForMissing has the reason for skipping a check that needs an input which the caller has left open.
var reasonsForMissing = map[Input]string{
	InputSender: "no sender was given",
	InputClient: "no client was given",
	InputHelo:   "no HELO name was given",
}

// reset prepares the recorder for a new trace. It reuses no slice, because the Result of the last trace has them.
func (r *recorder) reset(brief bool) {
	*r = recorder{
		brief:      brief,
		steps:      []Step{},
		conditions: []Condition{},
		problems:   []conf.Problem{},
	}
	if !brief {
		r.seen = make(map[stepID]bool)
		r.mainSteps = make(map[string]int)
	}
}

// record appends a step with the given explanation, even while the recorder is muted. It drops duplicates, because
// several daemons repeat the same lookups.
func (r *recorder) record(step Step, why finding) {
	if r.aborted() {
		return
	}
	if !step.Detail {
		r.finding = why
	}
	if r.brief {
		return
	}

	step.Parameter = why.parameter
	step.Why = why.sentence()
	step.PlainWhy = why.plainSentence()
	step.NamesParameter = why.namesParameter()
	id := stepID{
		parameter: step.Parameter,
		table:     step.Table,
		why:       strings.ToLower(step.Why),
	}
	if r.seen[id] {
		return
	}
	r.seen[id] = true

	if !step.Detail && !step.Unknown {
		group := step.Parameter + " " + string(why.cause)
		r.mainSteps[group]++
		step.Detail = r.mainSteps[group] > maxMainSteps
	}
	r.steps = append(r.steps, step)
}

// recordRoutine appends a step unless the recorder is muted.
func (r *recorder) recordRoutine(step Step, why finding) {
	if !r.muted {
		r.record(step, why)
	}
}

// newFinding returns a finding without a cause. The parameter may be empty.
func newFinding(parameter, format string, args ...any) finding {
	return finding{
		parameter: parameter,
		format:    format,
		args:      args,
	}
}

// explain records a routine step that involves no lookup. The parameter may be empty.
func (r *recorder) explain(parameter, format string, args ...any) {
	r.recordRoutine(Step{}, newFinding(parameter, format, args...))
}

// explainDetail is like explain, for a step that has no effect on the message.
func (r *recorder) explainDetail(parameter, format string, args ...any) {
	r.recordRoutine(Step{Detail: true}, newFinding(parameter, format, args...))
}

// explainCause records a step that makes a message fail, even while the recorder is muted. It returns the finding.
func (r *recorder) explainCause(cause Cause, parameter, format string, args ...any) finding {
	why := newFinding(parameter, format, args...)
	why.cause = cause
	r.record(Step{}, why)
	return why
}

// assume adds a sentence to Result.Assumes.
func (r *recorder) assume(sentence string) {
	if !slices.Contains(r.assumptions, sentence) {
		r.assumptions = append(r.assumptions, sentence)
	}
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
	if r.aborted() {
		return
	}
	step := Step{
		Unknown: true,
		Detail:  true, // Result.Conditions has the same information.
	}
	r.record(step, newFinding(c.parameter, "What %s does is not known: %s.", c.check, c.reason))

	label := cmp.Or(c.label, c.check)
	if !slices.Contains(r.skippedChecks, label) {
		r.skippedChecks = append(r.skippedChecks, label)
	}

	isListed := slices.ContainsFunc(r.conditions, func(listed Condition) bool {
		return listed.Parameter == c.parameter && listed.Check == c.check
	})
	if !isListed && !c.onlyWarns {
		r.conditions = append(r.conditions, Condition{
			Parameter: c.parameter,
			Check:     c.check,
			Why:       c.reason,
			Needs:     c.needs,
		})
	}
}

func (r *recorder) skipParameter(parameter, reason string) {
	r.skip(condition{
		parameter: parameter,
		check:     parameter,
		reason:    reason,
	})
}

// skipForSender records a parameter whose effect depends on the sender, which the caller has left open.
func (r *recorder) skipForSender(parameter string) {
	r.skip(condition{
		parameter: parameter,
		check:     parameter,
		reason:    reasonsForMissing[InputSender],
		needs:     InputSender,
	})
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
	r.abortAt(Step{}, newFinding(parameter, "%s", why))
}

// abortAt is like abort, for a step that also names a table and a key.
func (r *recorder) abortAt(step Step, why finding) {
	if r.aborted() {
		return
	}
	step.Unknown = true
	r.record(step, why)
	r.abortReason = why
}

// abortHidden is like abort, for a trace whose next steps would reveal an entry that the caller may not see.
func (r *recorder) abortHidden(parameter, why string) {
	if !r.aborted() {
		r.abort(parameter, why)
		r.abortIsHidden = true
	}
}

func (c *certainty) aborted() bool {
	return c.abortReason.format != ""
}

// isolate runs a part of the trace that cannot change the outcome, such as the delivery of a message that has been
// accepted. It keeps the steps and conditions of that part, and returns how certain the part is on its own.
func (r *recorder) isolate(part func()) certainty {
	outer := r.certainty
	part()
	inner := r.certainty
	r.certainty = outer
	return inner
}

// markDecisive marks the step that best explains the verdict: the one that has stopped the message, whose Why is stoppedBy.
// If there is none, it marks the first alias that redirects the message, or else the last main step.
func markDecisive(steps []Step, stoppedBy string) {
	decisive := slices.IndexFunc(steps, func(step Step) bool { return step.Why == stoppedBy })
	if decisive < 0 {
		decisive = slices.IndexFunc(steps, func(step Step) bool {
			return step.Found && !step.Detail && strings.HasSuffix(step.Parameter, "alias_maps")
		})
	}
	for i := len(steps) - 1; decisive < 0 && i >= 0; i-- {
		if !steps[i].Detail {
			decisive = i
		}
	}
	if decisive >= 0 {
		steps[decisive].Decisive = true
	}
}
