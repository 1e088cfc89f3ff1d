// Package wording turns errors, warnings and problems into sentences for people without a shell. It takes the facts from the error
// and the console's advice from the catalogs of package api. The operator's advice in api.Error.Next is never shown.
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
	case classified.ConsoleText() != "":
		return classified.ConsoleText()
	case classified.Kind == api.Full:
		return "Nothing was saved: the tables would exceed their memory limit. " + api.AskAdministrator
	case classified.Kind == api.Retry && !isSave:
		return "This information is temporarily unavailable. Try again in a moment, or check the Relays page."
	case classified.Kind == api.Retry && classified.Reason != api.ReasonUploadTimeout:
		return "Nothing was saved: too few relays can confirm a change right now, or its check took too long. Try again in a moment."
	}

	message := Sentence(classified.Text)
	if advice := classified.Reason.ConsoleAdvice(); advice != "" {
		return message + " " + advice
	}
	if classified.Kind == api.Config || classified.Kind == api.Internal {
		return message + " " + api.AskAdministrator
	}
	return message
}

// Warning returns the message for a warning.
func Warning(warning api.Warning) string {
	text, advice := warning.ForConsole()
	showsStart := warning.Kind == api.WarnTask || warning.Kind == api.WarnStaleTable && !warning.Since.IsZero()
	switch {
	case showsStart:
		return fmt.Sprintf("Since %s: %s.", Time(warning.Since), text)
	case advice != "":
		return Sentence(text) + " " + advice
	default:
		return Sentence(text)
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
	sentence := strings.TrimSuffix(capitalize(text), ".")
	if strings.HasSuffix(sentence, "?") {
		return sentence
	}
	return sentence + "."
}

func capitalize(text string) string {
	first, size := utf8.DecodeRuneInString(text)
	return string(unicode.ToUpper(first)) + text[size:]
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
