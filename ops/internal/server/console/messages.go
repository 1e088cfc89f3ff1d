package console

import (
	"errors"
	"fmt"
	"html/template"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"postraft/dict"
	"postraft/ops/api"
)

// This file turns errors and warnings into sentences for people without a shell. It takes the facts from the error
// and chooses the advice by its kind and reason. The operator's advice in api.Error.Next is never shown.

const askOperator = "Tell the person who runs the relays."

// A formError says in complete sentences what is wrong with the input of a form.
type formError string

// Error implements error.
func (e formError) Error() string {
	return string(e)
}

// Is classifies the error as bad input.
func (e formError) Is(target error) bool {
	return target == dict.ErrBadSource
}

const errNotUTF8 formError = "Nothing was saved: the text is not UTF-8. Save the file as UTF-8, and choose it again."

// adviceByReason has the console's advice for specific failures.
var adviceByReason = map[api.Reason]string{
	api.ReasonUploadTimeout:   "Nothing was saved. Send it again.",
	api.ReasonInvalidToken:    "You get a token from the person who runs the relays.",
	api.ReasonTokenExists:     "Choose another name, or revoke that token first.",
	api.ReasonUndoConflict:    "Nothing was undone.",
	api.ReasonUndoCreate:      "Only the person who runs the relays can delete a table.",
	api.ReasonUndoRename:      "Only the person who runs the relays can rename a table.",
	api.ReasonUndoRestore:     "Only the person who runs the relays can restore them.",
	api.ReasonPatternTable:    "Use “Change the rules” on the page of the table.",
	api.ReasonSourceOwned:     "Change it there.",
	api.ReasonInvalidText:     "Correct the text.",
	api.ReasonFileFormat:      "Write each key, a space and its value on a line. If the text is right, add the line " + dict.TextDirective,
	api.ReasonLooksLikeRules:  "Rules need a table of their own, which the person who runs the relays can create.",
	api.ReasonEmptyAlias:      "Name a successor, or confirm that those aliases are deleted.",
	api.ReasonAffectsOthers:   "Only the person who runs the relays can make it.",
	api.ReasonUpgradeNeeded:   askOperator,
	api.ReasonHistoryTooShort: "A relay only remembers recent changes.",
	api.ReasonNewestEvicted:   "A relay only remembers recent changes.",
	api.ReasonResultEvicted:   "A relay only remembers recent changes.",
}

// explainError returns the message for an error. isSave is true if the request has tried to change something.
func explainError(err error, isSave bool) string {
	if message, ok := errors.AsType[formError](err); ok {
		return string(message)
	}

	// The texts of these kinds are about raft or about settings, so they are replaced as a whole.
	classified := api.Classify(err)
	switch {
	case classified.Kind == api.UnknownOutcome:
		return "This may have been saved, or not: the other relays did not confirm it in time. " +
			"When they answer again, check whether it is there, or send it once more."
	case classified.Kind == api.Full && classified.Reason == api.ReasonMemoryBudget:
		return "This is too large for the memory of this relay, and nothing was saved. Try a smaller part, or try again later."
	case classified.Kind == api.Retry && classified.Reason == api.ReasonTooManyRequests:
		return "This relay is busy with too many requests, and nothing was saved. Try again in a moment."
	case classified.Kind == api.Full:
		return "Nothing was saved: the tables have reached their memory limit. " + askOperator
	case classified.Kind == api.Retry && !isSave:
		return "This relay cannot tell that right now. Try again in a moment; the page Relays may say why."
	case classified.Kind == api.Retry && classified.Reason != api.ReasonUploadTimeout:
		return "Nothing was saved: too few relays can confirm a change right now. Send it again in a moment."
	}

	message := asSentence(classified.Text)
	if advice, ok := adviceByReason[classified.Reason]; ok {
		return message + " " + advice
	}
	if classified.Kind == api.Config || classified.Kind == api.Internal {
		return message + " " + askOperator
	}
	return message
}

// explainWarning returns the message for a warning.
func explainWarning(warning api.Warning) string {
	switch warning.Kind {
	case api.WarnCluster:
		return "There is a problem with a certificate, or with relays that belong to another cluster."
	case api.WarnFault:
		return "One of the relays has a fault."
	case api.WarnFrontEnd:
		return "The configuration of Postfix on this relay needs an update."
	case api.WarnNoLeader:
		return "The relays have no majority, so no change can be saved."
	case api.WarnUnreachable:
		return "Relays that do not answer: " + strings.Join(warning.Nodes, ", ") + "."
	case api.WarnQuorumAtRisk:
		return "If one more relay fails, no change can be saved."
	case api.WarnFewVoters:
		return fmt.Sprintf("Only %d relays confirm changes, which is fewer than planned.", warning.Voters)
	case api.WarnEvenVoters:
		return fmt.Sprintf("%d relays confirm changes. An odd number would tolerate failures better.", warning.Voters)
	case api.WarnWatchedFile:
		return asSentence("the "+warning.Text) + " Change the file too."
	case api.WarnSourceOwned:
		return asSentence("the "+warning.Text) + " Change it there."
	case api.WarnTask:
		return fmt.Sprintf("Since %s: %s.", formatTime(warning.Since), warning.Text)
	default:
		return asSentence(warning.Text)
	}
}

// explainWarnings returns the messages for a list of warnings.
func explainWarnings(warnings []api.Warning) []string {
	var messages []string
	for _, warning := range warnings {
		messages = append(messages, explainWarning(warning))
	}
	return messages
}

// asSentence capitalizes a text and ends it with a full stop.
func asSentence(text string) string {
	first, size := utf8.DecodeRuneInString(text)
	return string(unicode.ToUpper(first)) + strings.TrimSuffix(text[size:], ".") + "."
}

// templateFuncs returns the functions that templates can call.
func templateFuncs() template.FuncMap {
	return template.FuncMap{
		"number":  formatNumber,
		"when":    formatTime,
		"excerpt": searchExcerpt,
		"tone":    outcomeTone,
	}
}

// formatNumber formats a non-negative number with thousands separators, such as 19,921.
func formatNumber(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", formatNumber(n/1000), n%1000)
}

// formatTime formats a time in the relay's time zone.
func formatTime(t time.Time) string {
	if t.IsZero() {
		return "time unknown"
	}
	return t.Local().Format("2 Jan 2006, 15:04 MST")
}
