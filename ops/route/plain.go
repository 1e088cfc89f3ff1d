package route

// This file words a trace for readers who do not know the configuration of Postfix, such as a help desk. A finding keeps its format and
// its arguments apart, and the type of an argument says what it names. So one finding yields both of these sentences:
//
//	reject_unauth_destination does not let this client send mail to example.com.
//	A rule of the relay does not let this client send mail to example.com.

import (
	"fmt"
	"slices"
	"strings"
)

// A restrictionName is an argument of a finding that names an SMTP restriction, such as reject_unauth_destination.
type restrictionName string

// A parameterName is an argument of a finding that names a main.cf parameter. The finding's own parameter needs no such mark.
type parameterName string

// namesParameter reports whether an argument names a parameter. The finding's own parameter also counts as a part of an argument, as in
// the table mysql:/etc/postfix/virtual_alias_maps.cf.
func (f finding) namesParameter() bool {
	return slices.ContainsFunc(f.args, func(arg any) bool {
		if _, isParameter := arg.(parameterName); isParameter {
			return true
		}
		return f.parameter != "" && strings.Contains(fmt.Sprint(arg), f.parameter)
	})
}

// plainSentence returns the sentence with "a rule of the relay" in place of the restriction that it names. It returns "" if it names none.
func (f finding) plainSentence() string {
	position := slices.IndexFunc(f.args, func(arg any) bool {
		_, isRestriction := arg.(restrictionName)
		return isRestriction
	})
	if position < 0 {
		return ""
	}

	f.args = slices.Clone(f.args)
	f.args[position] = "a rule of the relay"
	if opensSentence := position == 0 && strings.HasPrefix(f.format, "%s"); opensSentence {
		f.args[position] = "A rule of the relay"
	}
	return f.sentence()
}

// plainVerdict returns the verdict with the plain form of its reason. It returns "" if the reason has no such form.
func (d disposition) plainVerdict() string {
	var reason string
	if d.rejection != nil {
		reason = clause(d.rejection.finding.plainSentence())
	} else if _, affected := d.worstFate(); len(affected) > 0 {
		reason = affected[0].plainReason
	}
	if reason == "" {
		return ""
	}
	return d.failureVerdict(reason)
}
