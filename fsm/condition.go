package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"postraft/dict"
)

// A Condition says what an entry must be. The empty Condition always holds.
type Condition string

// Conditions that do not depend on the value. See also IfValue.
const (
	IfPresent Condition = "present"
	IfAbsent  Condition = "absent"
)

// IfValue returns the condition that an entry has this value: its SHA-256 in hexadecimal. For nil it returns IfAbsent.
func IfValue(value []byte) Condition {
	if value == nil {
		return IfAbsent
	}
	sum := sha256.Sum256(value)
	return Condition(hex.EncodeToString(sum[:]))
}

// itemConditionPrefix distinguishes the result of IfItem from that of IfValue.
const itemConditionPrefix = "item:"

// IfItem returns the condition that a key has exactly this item. Only a stage with a part of TypeItems may use it.
func IfItem(item dict.Item) Condition {
	return itemConditionPrefix + IfValue(item.Encode())
}

// TagOf returns a text that differs for items with different values, notes or expiries. It is empty if the key has no entry. For a
// permanent value without a note it is the same as IfValue.
func TagOf(item dict.Item) string {
	item.Permanent.Rank = 0
	item.Temporary.Rank = 0
	switch {
	case item.Current().Value == nil:
		return ""
	case item.IsPlain():
		return string(IfValue(item.Permanent.Value))
	default:
		// The prefix keeps the tag of an item apart from that of a value with the same bytes.
		return string(IfValue(append([]byte("\x00item"), item.Encode()...)))
	}
}

// tagConditionPrefix distinguishes the result of IfTag from that of IfValue.
const tagConditionPrefix = "tag:"

// IfTag returns the condition that TagOf gives this text. It is not for a stage, whose conditions are part of the log's format.
func IfTag(tag string) Condition {
	return tagConditionPrefix + Condition(tag)
}

// Holds reports whether an item meets the condition.
func (c Condition) Holds(item dict.Item) bool {
	value := item.Current().Value
	switch {
	case c == "":
		return true
	case c == IfPresent:
		return value != nil
	case strings.HasPrefix(string(c), itemConditionPrefix):
		return c == IfItem(item)
	case strings.HasPrefix(string(c), tagConditionPrefix):
		return c == IfTag(TagOf(item))
	default:
		return c == IfValue(value)
	}
}
