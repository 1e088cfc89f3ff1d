// Package action validates the values of access(5), as check_table_result in smtpd_check.c reads them.
//
// A value is an action such as "REJECT Go away", an SMTP reply such as "550 No", or else a list of restrictions such as
// "permit_mynetworks, reject". The package judges only the syntax. Whether a transport or an address exists is left to the caller.
package action

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"postraft/dict/spelling"
	"postraft/ops/route/conf"
	"postraft/ops/route/restriction"
)

// Names are the actions of access(5).
var Names = strings.Fields(`OK REJECT DEFER DUNNO DISCARD HOLD INFO WARN FILTER REDIRECT BCC PREPEND
	DEFER_IF_PERMIT DEFER_IF_REJECT RELAY HANGUP`)

var (
	// reply matches the values that start with a digit: an SMTP reply, or a number, which means OK.
	reply = regexp.MustCompile(`^([45]\d\d[ \t]+[^ \t]|\d+$)`)

	// headerLine matches the start of a message header.
	headerLine = regexp.MustCompile(`^[!-9;-~]+[ \t]*:`)
)

// Split splits a value at its first space or tab.
func Split(value string) (keyword, argument string) {
	end := strings.IndexAny(value, " \t")
	if end < 0 {
		return value, ""
	}
	return value[:end], strings.TrimLeft(value[end:], " \t")
}

// AlwaysDecides reports whether a restriction ends the evaluation of its list for every message.
func AlwaysDecides(r restriction.Restriction) bool {
	return !r.WarnOnly && (r.Name == "permit" || r.Name == "reject" || r.Name == "defer")
}

// A Fault says why Postfix cannot use a value.
type Fault struct {
	Why  string // completes the sentence "The value ..."
	Hint string
}

// A Validator knows what one SMTP server accepts.
type Validator struct {
	Classes []string      // the names in smtpd_restriction_classes
	Service *conf.Service // tells the version of Postfix; may be nil

	// IsTemplate is true for the result of a rule, in which $1 stands for any text.
	IsTemplate bool
}

// Check returns the fault of a value, or nil.
func (v Validator) Check(value string) *Fault {
	keyword, argument := Split(value)
	switch {
	case slices.Contains(Names, strings.ToUpper(keyword)):
		return v.CheckArgument(keyword, argument)
	case reply.MatchString(value) || v.isSubstituted(keyword):
		return nil
	case value == "":
		return &Fault{Why: "is empty, so Postfix defers mail", Hint: "give it an action of access(5)"}
	default:
		return v.checkRestrictions(value)
	}
}

// CheckArgument returns the fault of what follows an action, or nil.
func (v Validator) CheckArgument(keyword, argument string) *Fault {
	name := strings.ToUpper(keyword)
	var want string
	switch {
	case v.isSubstituted(argument):
		return nil
	case name == "FILTER" && !strings.Contains(argument, ":"):
		want = "transport:nexthop"
	case (name == "REDIRECT" || name == "BCC") && !strings.Contains(argument, "@"):
		want = "user@domain"
	case name == "PREPEND" && !headerLine.MatchString(argument):
		want = "Name: text"
	default:
		return nil
	}
	return &Fault{Why: "has " + name + " without a valid argument, which Postfix ignores", Hint: "write " + name + " " + want}
}

func (v Validator) checkRestrictions(value string) *Fault {
	for _, r := range restriction.DataList.Parse(value) {
		switch {
		case !v.knows(r):
			hint := "see access(5) for the actions"
			if closest := spelling.Closest(r.Spelling, slices.Concat(Names, v.Classes)); closest != "" {
				hint = "did you mean " + closest + "?"
			}
			const format = "has %.100q, which is neither an action nor a restriction, so Postfix defers mail"
			return &Fault{Why: fmt.Sprintf(format, r.Spelling), Hint: hint}
		case v.Service != nil && v.Service.Replacement(r.Name) != "":
			why := "has " + r.Name + ", which was removed in Postfix 3.9, so Postfix defers mail"
			return &Fault{Why: why, Hint: "use " + v.Service.Replacement(r.Name)}
		case r.LacksArgument() || strings.Contains(value, ":"):
			return &Fault{Why: "names a table or a server, so Postfix defers mail", Hint: "use a class from smtpd_restriction_classes"}
		case AlwaysDecides(r):
			return nil // Postfix does not read the rest.
		}
	}
	return nil
}

func (v Validator) knows(r restriction.Restriction) bool {
	if r.Kind != restriction.NotBuiltIn || slices.Contains(v.Classes, r.Spelling) || v.isSubstituted(r.Spelling) {
		return true
	}
	return v.Service != nil && v.Service.MayHaveRestriction(r.Name)
}

func (v Validator) isSubstituted(text string) bool {
	return v.IsTemplate && strings.Contains(text, "$")
}
