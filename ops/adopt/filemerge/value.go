package filemerge

import (
	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm/packed"
)

// A Value is what a table has for a key. The zero value stands for a missing key.
type Value struct {
	Exists bool
	Text   string
}

// ValueOf looks up a key. For a pattern table, entries must come from KeysOf.
func ValueOf(entries *packed.Table, key string) Value {
	text, exists := entries.Get([]byte(key))
	return Value{Exists: exists, Text: string(text)}
}

// valueFromBytes converts a side of an fsm.Change, which is nil for a missing key.
func valueFromBytes(text []byte) Value {
	return Value{Exists: text != nil, Text: string(text)}
}

func write(editor *packed.Editor, key string, value Value) {
	if value.Exists {
		editor.Put([]byte(key), []byte(value.Text))
	} else {
		editor.Delete([]byte(key))
	}
}

// KeysOf returns the keys and values that a person sees in a file.
//
// A pattern table, such as cidr, is stored as a list of lines. Its line "10.1.0.0/16 REJECT" has the key 10.1.0.0/16 and the value REJECT,
// and a comment has neither.
func KeysOf(tableType string, entries *packed.Table) *packed.Table {
	if !dict.IsPattern(tableType) {
		return entries
	}
	patterns := new(packed.Table).Edit()
	for rule := range pattern.RuleTexts(tableType, textOf(entries)) {
		patterns.Put([]byte(rule.Pattern), []byte(rule.Result))
	}
	return patterns.Table()
}

// textOf returns the text of a pattern table.
func textOf(lines *packed.Table) []byte {
	return pattern.Text(lines.All())
}

// linesOf is the reverse of textOf.
func linesOf(text []byte) *packed.Table {
	editor := new(packed.Table).Edit()
	for key, line := range pattern.Entries(text) {
		editor.Put(key, line)
	}
	return editor.Table()
}
