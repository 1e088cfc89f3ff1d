package table

import (
	"bytes"
	"net/netip"
	"slices"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm/packed"
)

// Listing returns the table in the form in which it is listed, searched and copied: its entries alone give the same answers as t.
// That is t itself, unless it is a cidr table with single networks. These then become the first lines, and the key of each item is
// a line number. The result must not be edited. t may be nil.
func (t *Table) Listing() *Table {
	if !t.HasMetadata() || t.meta.networks == nil {
		return t
	}
	rules := t.rankedRules(bothLayers)
	listing := New(t.linesWith(rules), t.Type, t.Version, t.Settings)

	items := (&packed.Table{}).Edit()
	deadlines := (&packed.Table{}).Edit()
	for i, rule := range rules {
		key := pattern.LineKey(i + 1)
		items.Put(key, rule.item.EncodeMetadata())
		if rule.item.IsTemporary() {
			deadlines.Put(deadlineKey(key, rule.item.Expires), nil)
		}
	}
	for line, note := range t.notesOfText() {
		noted := dict.Item{Permanent: dict.Layer{Note: note}}
		items.Put(pattern.LineKey(len(rules)+line), noted.EncodeMetadata())
	}
	listing.meta = &metadata{items: items.Table(), deadlines: deadlines.Table()}
	return listing
}

// rankedRules returns the rules that precede the text, in order. visible selects the layers of each item.
func (t *Table) rankedRules(visible func(dict.Item) dict.Item) []rankedRule {
	var rules []rankedRule
	for network, encoded := range t.meta.items.All() {
		item := visible(decodeStored(encoded))
		if item.Permanent.Rank > 0 {
			rules = append(rules, rankedRule{network: network, layer: item.Permanent, item: item.WithoutTemporary()})
		}
		if item.Temporary.Rank > 0 {
			rules = append(rules, rankedRule{network: network, layer: item.Temporary, item: item.WithPermanent(nil)})
		}
	}
	slices.SortStableFunc(rules, compareRules)
	return rules
}

func bothLayers(item dict.Item) dict.Item { return item }

// linesWith returns the lines of the text, preceded by some rules.
func (t *Table) linesWith(rules []rankedRule) *packed.Table {
	if len(rules) == 0 {
		return t.Table
	}
	var text []byte
	for _, rule := range rules {
		text = append(text, rule.line()...)
		text = append(text, '\n')
	}
	// Postfix skips indented lines at the start of a text. After a rule, they would continue it.
	isAtStart := true
	for _, line := range t.After(nil) {
		content := bytes.TrimLeft(line, dict.Blanks)
		switch {
		case !isAtStart || len(content) == 0 || content[0] == '#':
		case dict.IsBlank(line[0]):
			text = append(text, '#')
		default:
			isAtStart = false
		}
		text = append(text, line...)
		text = append(text, '\n')
	}
	lines, _ := packed.Build(pattern.Entries(text)) // It cannot fail, because the line numbers ascend.
	return lines
}

// notesOfText returns the notes on rules in the text of a cidr table, by line.
func (t *Table) notesOfText() map[int]string {
	byNetwork := map[netip.Prefix]string{}
	for key, item := range t.AnnotatedItems() {
		if item.Permanent.Rank == 0 && item.Permanent.Note != "" {
			network, _ := networkOfKey(key)
			byNetwork[network] = item.Permanent.Note
		}
	}
	if len(byNetwork) == 0 {
		return nil
	}
	byLine := map[int]string{}
	for rule := range pattern.NetworkRules(pattern.Text(t.After(nil))) {
		if note, found := byNetwork[rule.Network]; found {
			byLine[rule.Line] = note
		}
	}
	return byLine
}
