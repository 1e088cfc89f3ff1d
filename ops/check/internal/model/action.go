package model

// This file classifies the values of access(5) by what they do to a message.

import (
	"regexp"
	"slices"
	"strings"

	"postraft/ops/route/restriction"
)

// AccessActions are the actions of access(5).
var AccessActions = strings.Fields(`OK REJECT DEFER DUNNO DISCARD HOLD INFO WARN FILTER REDIRECT BCC PREPEND
	DEFER_IF_PERMIT DEFER_IF_REJECT RELAY HANGUP`)

// ReplyCode matches an SMTP reply code that refuses mail.
var ReplyCode = regexp.MustCompile(`^[45]\d\d$`)

// SplitAction splits a value at its first space or tab.
func SplitAction(value string) (keyword, argument string) {
	end := strings.IndexAny(value, " \t")
	if end < 0 {
		return value, ""
	}
	return value[:end], strings.TrimLeft(value[end:], " \t")
}

// IsRefusal reports whether a value of access(5) stops the message.
func IsRefusal(value string) bool {
	keyword, _ := SplitAction(value)
	switch strings.ToUpper(keyword) {
	case "REJECT", "DEFER", "DEFER_IF_PERMIT", "DISCARD", "HANGUP":
		return true
	default:
		return keyword != value && ReplyCode.MatchString(keyword)
	}
}

// MayPermit reports whether a value of access(5) is OK, or has restrictions that could say so.
func MayPermit(value string) bool {
	keyword, _ := SplitAction(value)
	keyword = strings.ToUpper(keyword)
	return keyword == "OK" || keyword == "RELAY" || keyword != "" && !slices.Contains(AccessActions, keyword) && !IsRefusal(value)
}

// EffectOf returns the part of a result that matters for mail. The text of a refusal does not.
func EffectOf(result string) string {
	keyword, _ := SplitAction(result)
	switch keyword = strings.ToUpper(keyword); {
	case keyword == "REJECT" || len(keyword) == 3 && keyword[0] == '5':
		return "REJECT"
	case keyword == "OK" || keyword == "PERMIT" || isNumber(result):
		return "OK"
	case keyword == "DISCARD" || keyword == "HOLD" || keyword == "DEFER" || keyword == "WARN" || keyword == "INFO":
		return keyword
	default:
		return strings.ToUpper(result)
	}
}

func isNumber(text string) bool {
	return text != "" && strings.Trim(text, "0123456789") == ""
}

// AlwaysDecides reports whether a restriction ends the evaluation of its list for every message.
func AlwaysDecides(r restriction.Restriction) bool {
	return !r.WarnOnly && (r.Name == "permit" || r.Name == "reject" || r.Name == "defer")
}
