package tables_test

// This file copies the tables of a node into plain maps, which the model of the undo can compare.
//
// A key can have several values at once, each under its own name. For example, an allowed client that two jails have banned is:
//
//	"permanent"   OK
//	"sasl"        REJECT, until 12:00
//	"recidive"    REJECT, until 18:00

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
)

// These are the names of the values that are not bans. A ban is named after its jail.
const (
	permanentValue = "permanent" // written by a put without an expiry, or by an import
	manualValue    = "manual"    // written by a put with an expiry
)

const (
	rulesKey      = "rules" // the only key of a regexp or pcre table; its value is the whole text
	noteSeparator = " # "   // separates a permanent value from its note, as in "OK # ticket 1"
)

// A valueState is one value of a key.
type valueState struct {
	text  string
	until int64 // in Unix seconds; 0 for a permanent value
}

type (
	keyState   map[string]valueState // by the name of the value
	tableState map[string]keyState   // by key; nil if the table does not exist
	siteState  map[string]tableState // by the name of the table
)

// at returns the values that have not expired at the time now.
func (k keyState) at(now time.Time) keyState {
	active := keyState{}
	for name, value := range k {
		if value.until == 0 || value.until > now.Unix() {
			active[name] = value
		}
	}
	return active
}

func (k keyState) has(name string) bool {
	_, found := k[name]
	return found
}

// isTemporary reports whether the key has a value other than the permanent one.
func (k keyState) isTemporary() bool {
	for name := range k {
		if name != permanentValue {
			return true
		}
	}
	return false
}

// differingValues returns the names of the values in which two keys differ.
func differingValues(a, b keyState, now time.Time) []string {
	a = a.at(now)
	b = b.at(now)
	var names []string
	for _, name := range slices.Concat([]string{permanentValue, manualValue}, modelJails) {
		if a[name] != b[name] {
			names = append(names, name)
		}
	}
	return names
}

// sameTable reports whether two tables have the same unexpired values. A missing table differs from an empty one.
func sameTable(a, b tableState, now time.Time) bool {
	for _, key := range sortedKeysOf(a, b) {
		if len(differingValues(a[key], b[key], now)) > 0 {
			return false
		}
	}
	return (a == nil) == (b == nil)
}

// sortedKeysOf returns the keys that occur in at least one of the tables.
func sortedKeysOf(all ...tableState) []string {
	keys := tableState{}
	for _, table := range all {
		maps.Copy(keys, table)
	}
	return slices.Sorted(maps.Keys(keys))
}

// readTables returns the current state of all tables.
func (s *modelSite) readTables() siteState {
	state := siteState{}
	for name, table := range s.FSM().State().Each() {
		if isRegexpOrPCRE(name) {
			state[name] = readRuleText(table)
		} else {
			state[name] = s.readKeys(name, table.Type)
		}
	}
	return state
}

// readRuleText returns the state of a regexp or pcre table.
func readRuleText(table *fsm.Table) tableState {
	if table.Len() == 0 {
		return tableState{}
	}
	text := string(pattern.Text(table.After(nil)))
	return tableState{rulesKey: keyState{permanentValue: {text: text}}}
}

// readKeys returns the state of a hash or cidr table. It also checks the lookup of each key.
func (s *modelSite) readKeys(name, tableType string) tableState {
	state := tableState{}
	for _, key := range modelKeysByType[tableType] {
		item := s.Item(name, []byte(key))
		s.checkLookup(name, key, item)
		values := valuesOfItem(item).at(time.Now())
		if len(values) > 0 {
			state[key] = values
		}
	}
	return state
}

// checkLookup ensures that Postfix gets the value that an item shows, and not that of a forgotten line of the text.
func (s *modelSite) checkLookup(name, key string, item dict.Item) {
	address, _, _ := strings.Cut(key, "/")
	explained, err := s.Explain(name, []byte(address), true)
	if err != nil || explained.Value != string(item.Current().Value) {
		s.t.Errorf("table %s: the lookup of %s gives %q, %v, but its item is %+v", name, address, explained.Value, err, item)
	}
}

// valuesOfItem splits a stored item into its named values.
func valuesOfItem(item dict.Item) keyState {
	values := keyState{}
	if item.Permanent.Value != nil {
		values[permanentValue] = valueState{text: string(item.Permanent.Value) + noteSeparator + item.Permanent.Note}
	}
	if item.IsTemporary() {
		maps.Copy(values, temporaryValuesOf(item))
	}
	return values
}

// holdInNote matches one element of the list in the note of a ban. The product stores the list there, and the model has its own parser
// so that it shares no code. "others" stands for the manual value. An example of a list is:
//
//	fail2ban: jail sasl on mx1 until 2030-01-08T12:00:00Z; others until 2030-01-08T11:00:00Z with "OK"
var holdInNote = regexp.MustCompile(`(?:fail2ban: |; )(?:jail (\S+) on mx1|others) until (\S+Z)(?: with "([^"]*)")?`)

// temporaryValuesOf returns the bans and the manual value of an item that has a temporary value.
func temporaryValuesOf(item dict.Item) keyState {
	const jailGroup, untilGroup, valueGroup = 1, 2, 3
	visibleValue := string(item.Temporary.Value)
	list, _, _ := strings.Cut(item.Temporary.Note, ` note "fail2ban`) // A remark may quote an earlier list.
	matches := holdInNote.FindAllStringSubmatch(list, -1)

	// A list that does not start with the expiry of the item is left over from an earlier ban.
	isBanned := len(matches) > 0 && matches[0][untilGroup] == item.Expires.UTC().Format(time.RFC3339)
	if !isBanned {
		return keyState{manualValue: {text: visibleValue, until: item.Expires.Unix()}}
	}
	values := keyState{}
	for _, match := range matches {
		name := cmp.Or(match[jailGroup], manualValue)
		until, _ := time.Parse(time.RFC3339, match[untilGroup])
		values[name] = valueState{text: cmp.Or(match[valueGroup], visibleValue), until: until.Unix()}
	}
	return values
}
