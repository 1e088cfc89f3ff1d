package syntax

// This file has the actions of access(5), as check_table_result in smtpd_check.c reads them, and their relatives in other tables.
//
// A value of access(5) is an action such as "REJECT Go away", an SMTP reply such as "550 No", or else a list of restrictions such as
// "permit_mynetworks, reject".

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/route/restriction"
)

// AccessActions are the actions of access(5).
var AccessActions = strings.Fields(`OK REJECT DEFER DUNNO DISCARD HOLD INFO WARN FILTER REDIRECT BCC PREPEND
	DEFER_IF_PERMIT DEFER_IF_REJECT RELAY HANGUP`)

// The actions that other tables than access(5) know.
var (
	postscreenActions = strings.Fields(`PERMIT REJECT DUNNO PERMIT_MYNETWORKS`)
	outboundActions   = strings.Fields(`OK DUNNO IGNORE STRIP INFO WARN PREPEND REPLACE`)
	contentActions    = slices.Concat(outboundActions, strings.Fields(`REJECT DISCARD HOLD PASS FILTER REDIRECT BCC`))
)

var (
	// ReplyCode matches an SMTP reply code that refuses mail.
	ReplyCode = regexp.MustCompile(`^[45]\d\d$`)

	// reply matches an SMTP reply with its text.
	reply = regexp.MustCompile(`^[45]\d\d[ \t]+[^ \t]`)

	// headerLine matches the start of a message header.
	headerLine = regexp.MustCompile(`^[!-9;-~]+[ \t]*:`)
)

// SplitAction splits a value at its first space or tab.
func SplitAction(value string) (keyword, argument string) {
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

func invalidAction(why, hint string) []Fault {
	return []Fault{{Kind: api.InvalidAction, Why: why, Hint: hint}}
}

func (v Validator) checkAccessAction(value string) []Fault {
	keyword, argument := SplitAction(value)
	switch {
	case slices.Contains(AccessActions, strings.ToUpper(keyword)):
		return v.checkArgument(keyword, argument)
	case reply.MatchString(value) || v.isSubstituted(keyword):
		return nil
	case value == "":
		return invalidAction("is not an action: it is empty, so Postfix defers mail", "give it an action of access(5)")
	case strings.Trim(value, "0123456789") == "":
		// Any other number than a reply code may be meant so: pop-before-smtp stores the time of a login.
		fault := Fault{Why: "is only a number, which Postfix takes for OK", Hint: "add a text after the code, or write REJECT"}
		if ReplyCode.MatchString(value) {
			fault.Kind = api.InvalidValue
		}
		return []Fault{fault}
	default:
		return v.checkRestrictions(value)
	}
}

// checkContentAction checks a value of header_checks(5).
func (v Validator) checkContentAction(value string, actions []string) []Fault {
	keyword, argument := SplitAction(value)
	// In a body, PREPEND takes any text.
	if keyword == "" || strings.EqualFold(keyword, "PREPEND") {
		return nil
	}
	if faults := v.checkKeyword(keyword, actions, "header_checks(5)"); faults != nil {
		return faults
	}
	return v.checkArgument(keyword, argument)
}

// checkKeyword finds an action that a daemon ignores.
func (v Validator) checkKeyword(keyword string, actions []string, manual string) []Fault {
	if slices.Contains(actions, strings.ToUpper(keyword)) || v.isSubstituted(keyword) {
		return nil
	}
	why := fmt.Sprintf("has the action %.120q, which %s ignores", keyword, v.reader())
	return invalidAction(why, hintForWord(keyword, actions, manual+" for the actions"))
}

func (v Validator) checkArgument(keyword, argument string) []Fault {
	name := strings.ToUpper(keyword)
	takesAddress := name == "REDIRECT" || name == "BCC"
	var want string
	switch {
	case v.isSubstituted(argument):
		return nil
	case name == "FILTER" && !strings.Contains(argument, ":"):
		want = "transport:nexthop"
	case name == "FILTER":
		return v.checkTransport(argument)
	case takesAddress && !strings.Contains(argument, "@"):
		want = "user@domain"
	case takesAddress && checkAddress(argument) != nil:
		return []Fault{{Why: "has " + name + " without an email address", Hint: "write " + name + " name@example.com"}}
	case name == "PREPEND" && !headerLine.MatchString(argument):
		want = "Name: text"
	default:
		return nil
	}
	return invalidAction("has "+name+" without a valid argument, which Postfix ignores", "write "+name+" "+want)
}

func (v Validator) checkRestrictions(value string) []Fault {
	for _, r := range restriction.DataList.Parse(value) {
		switch {
		case !v.knows(r):
			why := fmt.Sprintf("is not an action: Postfix knows no action or restriction %.100q, so it defers mail", r.Spelling)
			return invalidAction(why, hintForWord(r.Spelling, slices.Concat(AccessActions, v.Classes), "access(5) for the actions"))
		case v.Service != nil && v.Service.Replacement(r.Name) != "":
			why := "has " + r.Name + ", which was removed in Postfix 3.9, so Postfix defers mail"
			return invalidAction(why, "use "+v.Service.Replacement(r.Name))
		case r.LacksArgument() || strings.Contains(value, ":"):
			return invalidAction("names a table or a server, so Postfix defers mail", "use a class from smtpd_restriction_classes")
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
