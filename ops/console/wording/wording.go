// Package wording turns errors, warnings and problems into sentences for people without a shell. It takes the facts from the error
// and chooses the advice by its kind and reason. The operator's advice in api.Error.Next is never shown.
package wording

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"postraft/dict"
	"postraft/dict/base/plural"
	"postraft/ops/api"
)

const askOperator = "Contact your mail administrator."

// A FormError says in complete sentences what is wrong with the input of a form.
type FormError string

// Error implements error.
func (e FormError) Error() string {
	return string(e)
}

// Is classifies the error as bad input.
func (e FormError) Is(target error) bool {
	return target == dict.ErrBadSource
}

// ErrNotUTF8 is the error for input that a page could not show and send back unchanged.
const ErrNotUTF8 FormError = "Nothing was saved: the text is not UTF-8. Choose the file again with its encoding, or save it as UTF-8."

// QuotedError returns a FormError that starts with a shortened quotation of the input.
func QuotedError(input, complaint string) error {
	return FormError(fmt.Sprintf("“%.100s” %s", input, complaint))
}

// adviceByReason has the console's advice for specific failures.
var adviceByReason = map[api.Reason]string{
	api.ReasonUploadTimeout: "Nothing was saved. Try again.",
	api.ReasonInvalidToken:  "Ask your mail administrator for a token.",
	api.ReasonTokenExists:   "Choose another name, or revoke that token first.",
	api.ReasonUndoConflict:  "Nothing was undone.",
	api.ReasonUndoCreate:    "Only your mail administrator can delete a table.",
	api.ReasonUndoRename:    "Only your mail administrator can rename a table.",
	api.ReasonUndoRestore:   "Only your mail administrator can restore them.",
	api.ReasonPatternTable:  "Use “Edit rules” on the table's page.",
	api.ReasonSourceOwned:   "Change the source instead.",
	api.ReasonFileOwned:     "Change the file instead.",
	api.ReasonInvalidText:   "Correct the text.",
	api.ReasonFileFormat: "Enter one entry per line: the key, a space and the value. " +
		"If the text is correct, add the line " + dict.TextDirective,
	api.ReasonLooksLikeRules:  "Rules need a pattern table, which your mail administrator can create.",
	api.ReasonEmptyAlias:      "Enter a replacement address, or confirm that those aliases will be deleted.",
	api.ReasonAffectsOthers:   "Only your mail administrator can make this change.",
	api.ReasonProblems:        "Nothing was saved.",
	api.ReasonUpgradeNeeded:   askOperator,
	api.ReasonHistoryTooShort: "The history only contains recent changes.",
	api.ReasonNewestEvicted:   "The history only contains recent changes.",
	api.ReasonResultEvicted:   "The history only contains recent changes.",
}

// Error returns the message for an error. isSave is true if the request has tried to change something.
func Error(err error, isSave bool) string {
	if message, ok := errors.AsType[FormError](err); ok {
		return string(message)
	}

	// The texts of these kinds are about raft or about settings, so they are replaced as a whole.
	classified := api.Classify(err)
	switch {
	case classified.Kind == api.UnknownOutcome:
		return "The change may or may not have been saved: the other relays did not confirm it in time. When they are reachable again, " +
			"check the result or submit it again."
	case classified.Kind == api.Full && classified.Reason == api.ReasonMemoryBudget:
		return "This is too large for the memory of this relay, and nothing was saved. Try a smaller part, or try again later."
	case classified.Kind == api.Retry && classified.Reason == api.ReasonTooManyRequests:
		return "This relay is busy with too many requests, and nothing was saved. Try again in a moment."
	case classified.Kind == api.Full:
		return "Nothing was saved: the tables would exceed their memory limit. " + askOperator
	case classified.Kind == api.Retry && !isSave:
		return "This information is temporarily unavailable. Try again in a moment, or check the Relays page."
	case classified.Kind == api.Retry && classified.Reason != api.ReasonUploadTimeout:
		return "Nothing was saved: too few relays can confirm a change right now, or its check took too long. Try again in a moment."
	}

	message := Sentence(strings.TrimSuffix(classified.Text, ": "+dict.ErrBadSource.Error()))
	if advice, ok := adviceByReason[classified.Reason]; ok {
		return message + " " + advice
	}
	if classified.Kind == api.Config || classified.Kind == api.Internal {
		return message + " " + askOperator
	}
	return message
}

// Warning returns the message for a warning.
func Warning(warning api.Warning) string {
	switch warning.Kind {
	case api.WarnCluster:
		return "There is a problem with a certificate, or with relays that belong to another cluster."
	case api.WarnFault:
		return "One of the relays is unhealthy."
	case api.WarnFrontEnd:
		return "The configuration of Postfix on this relay needs an update."
	case api.WarnNoLeader:
		return "Too few relays are reachable, so changes cannot be saved."
	case api.WarnRefused:
		return "The secret or certificate of this relay does not match that of " + strings.Join(warning.Nodes, ", ") + "."
	case api.WarnUnreachable:
		return "Unreachable relays: " + strings.Join(warning.Nodes, ", ") + "."
	case api.WarnQuorumAtRisk:
		return "If one more relay fails, changes cannot be saved."
	case api.WarnFewVoters:
		return "Fewer relays confirm changes than are configured."
	case api.WarnWatchedFile:
		return Sentence("the "+warning.Text) + " Make changes in the file."
	case api.WarnSourceOwned:
		return Sentence("the "+warning.Text) + " Change the source instead."
	case api.WarnStaleRejects:
		return "This relay may reject recipients that were added recently."
	case api.WarnStaleTable:
		if warning.Since.IsZero() {
			return Sentence(warning.Text)
		}
		return fmt.Sprintf("Since %s: %s.", Time(warning.Since), warning.Text)
	case api.WarnTask:
		return fmt.Sprintf("Since %s: %s.", Time(warning.Since), warning.Text)
	default:
		return Sentence(warning.Text)
	}
}

// Warnings returns the messages for a list of warnings.
func Warnings(warnings []api.Warning) []string {
	var messages []string
	for _, warning := range warnings {
		messages = append(messages, Warning(warning))
	}
	return messages
}

// Incidents returns a message for each incident, with its effect on mail if that is known.
func Incidents(incidents []api.Incident) []string {
	var messages []string
	for _, incident := range incidents {
		message := Warning(api.Warning{Kind: incident.Kind, Text: incident.Summary, Nodes: incident.Nodes, Since: incident.Since})
		if incident.Impact != api.ImpactNone && incident.Impact != api.ImpactUnknown {
			message += " " + Sentence(incident.Mail)
		}
		messages = append(messages, message)
	}
	return messages
}

// Sentence capitalizes a text and ends it with a full stop, unless it is a question.
func Sentence(text string) string {
	first, size := utf8.DecodeRuneInString(text)
	sentence := string(unicode.ToUpper(first)) + strings.TrimSuffix(text[size:], ".")
	if strings.HasSuffix(sentence, "?") {
		return sentence
	}
	return sentence + "."
}

// Number formats a non-negative number with thousands separators, such as 19,921.
func Number(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", Number(n/1000), n%1000)
}

// Time formats a time in the relay's time zone.
func Time(t time.Time) string {
	if t.IsZero() {
		return "time unknown"
	}
	return t.Local().Format("2 Jan 2006, 15:04 MST")
}

// Day is Time for an expiry. It leaves out the time if that is the end of a day.
func Day(t time.Time) string {
	if local := t.Local(); local.Hour() == 23 && local.Minute() == 59 {
		return local.Format("2 Jan 2006")
	}
	return Time(t)
}

// Count returns a number with the right form of its noun, such as "1 entry" or "1,200 entries".
func Count(n int, one, many string) string {
	return Number(n) + " " + plural.Form(n, one, many)
}
