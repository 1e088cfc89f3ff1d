package model

// This file classifies the values of access(5) by what they do to a message.

import (
	"slices"
	"strings"

	"postraft/ops/relays/syntax"
)

// IsRefusal reports whether a value of access(5) stops the message.
func IsRefusal(value string) bool {
	keyword, _ := syntax.SplitAction(value)
	switch strings.ToUpper(keyword) {
	case "REJECT", "DEFER", "DEFER_IF_PERMIT", "DISCARD", "HANGUP":
		return true
	default:
		return keyword != value && syntax.ReplyCode.MatchString(keyword)
	}
}

// MayPermit reports whether a value of access(5) is OK, or has restrictions that could say so.
func MayPermit(value string) bool {
	keyword, _ := syntax.SplitAction(value)
	keyword = strings.ToUpper(keyword)
	return keyword == "OK" || keyword == "RELAY" || keyword != "" && !slices.Contains(syntax.AccessActions, keyword) && !IsRefusal(value)
}

// EffectOf returns the part of a result that matters for mail. The text of a refusal does not.
func EffectOf(result string) string {
	keyword, _ := syntax.SplitAction(result)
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
