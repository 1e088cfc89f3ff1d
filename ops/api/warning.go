package api

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

// A Warning is a condition that somebody should know about, but that does not fail a request.
type Warning struct {
	Kind WarningKind
	Text string // the facts, without advice

	// The kind says which of these fields are set.
	Nodes  []string
	Voters int
	Table  string

	// For WarnNoLeader and WarnRefused. Each of two voters has every acknowledged write, so either can recover the cluster alone.
	isOneOfTwoVoters bool

	// For WarnDeferred, WarnDeniedTable and WarnDisconnected: the configuration directory of the Postfix instance.
	ConfigDir string

	// For WarnDisconnected: raft tables work, but the lookups in Postfix's other proxy: tables are denied or fail.
	LacksPassthrough bool

	// For WarnMissingTable: the new name of a renamed table, or the version that would bring back a dropped one.
	RenamedTo string
	Version   uint64

	// For WarnTask and WarnAdoptedFile: the setting in postraft.cf that configures the task, if the task cannot run at
	// all, and since when and why it fails. Cause may contain keys and values of any table.
	Setting string
	Since   time.Time
	Cause   string

	// Advice replaces the usual advice for the kind, unless it is empty. It is as confidential as Cause.
	Advice string

	Origin Origin
	Impact Impact // empty if it follows from the kind
	Mail   string // a clause that describes the impact; empty if the usual one fits
}

// Action returns what an operator should do. It is empty if Text includes the advice, or if there is none.
func (w Warning) Action() string {
	if w.Advice != "" {
		return w.Advice
	}
	if advice := warningSpecs[w.Kind].advice; advice != nil {
		return advice(w)
	}
	return ""
}

// StatusAction returns the step that "postraft status" lists for a warning without an Action. It is never empty.
func (w Warning) StatusAction() string {
	if advice := warningSpecs[w.Kind].statusAdvice; advice != nil {
		return advice(w)
	}
	return "correct that; for details, read the agent's log: journalctl -u postraft"
}

// MailImpact returns the Impact of the warning, or else the usual impact of its kind.
func (w Warning) MailImpact() Impact {
	spec := warningSpecs[w.Kind]
	if w.Impact == "" && spec.impactOf != nil {
		return spec.impactOf(w)
	}
	return cmp.Or(w.Impact, spec.impact, ImpactUnknown)
}

// ForConsole returns a clause with the facts for a person without a shell, and a sentence of advice that may be empty.
func (w Warning) ForConsole() (text, advice string) {
	spec := warningSpecs[w.Kind]
	if spec.consoleText != nil {
		return spec.consoleText(w), spec.consoleAdvice
	}
	return w.Text, spec.consoleAdvice
}

// String renders the warning for an operator, as one line with advice.
func (w Warning) String() string {
	text := w.Text
	if w.Setting != "" {
		text = w.Setting + ": " + text
	}
	if w.Cause != "" {
		text = fmt.Sprintf("%s, since %s: %s", text, w.Since.Format(time.DateTime), w.Cause)
	}
	if advice := w.Action(); advice != "" {
		text += "; " + advice
	}
	return text
}

// JoinWarnings renders warnings for an operator as the value of WarningHeader.
func JoinWarnings(warnings []Warning) string {
	texts := make([]string, len(warnings))
	for i, warning := range warnings {
		texts[i] = strings.ReplaceAll(warning.String(), WarningSeparator, "; ")
	}
	return strings.Join(texts, WarningSeparator)
}
