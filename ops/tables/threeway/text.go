package threeway

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"postraft/dict"
	"postraft/dict/pattern"
)

// This file splits the text of a pattern table into rules that can be found again in another version of it, and compares two versions.

// A ruleID identifies a rule across versions. An unconditional rule of a cidr table is identified by its network, however that is
// spelled, and any other rule by its pattern. The result is its value. A comment, an IF and an ENDIF have only their words: editing such
// a line removes one and adds another.
type ruleID struct {
	network    netip.Prefix // invalid unless the rule is for one network
	words      string       // of the pattern or of any other line, joined by single spaces
	conditions string       // the IF lines that enclose it
	repeat     int          // how many earlier rules have the same network, words and conditions
}

// A rule is one line with its continuation lines.
type rule struct {
	ruleID
	pattern string // as written; empty for a comment, an IF or an ENDIF
	result  string
	source  string // as written, with the final newline

	scope *pattern.Scope // nil until scopeOf is called
}

func (r *rule) isNetwork() bool { return r.network.IsValid() }
func (r *rule) isBlank() bool   { return !r.isNetwork() && r.words == "" }
func (r *rule) isComment() bool { return strings.HasPrefix(r.words, "#") }

// affectsLookups reports whether a line is a rule, an IF or an ENDIF.
func (r *rule) affectsLookups() bool { return !r.isBlank() && !r.isComment() }

// isNonNetworkRule reports whether a line affects lookups, but is no plain "NETWORK RESULT" rule. Examples are "!10.0.0.0/8 REJECT",
// "if 10.0.0.0/8", and every rule of a regexp table.
func (r *rule) isNonNetworkRule() bool { return r.affectsLookups() && !r.isNetwork() }

// firstLine returns the line on which the rule starts, or "" if r is nil.
func (r *rule) firstLine() string {
	if r == nil {
		return ""
	}
	line, _, _ := strings.Cut(r.source, "\n")
	return line
}

// sameRule compares two versions of one rule. Nil stands for a text that lacks it.
func sameRule(a, b *rule) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.result == b.result
}

// A text is one version of a pattern table.
type text struct {
	rules     []rule
	positions map[ruleID]int // in rules

	prefixLengths      []int // that occur among the networks
	hasNonNetworkRules bool  // see rule.isNonNetworkRule
}

// find returns a rule, or nil if the text lacks it.
func (t *text) find(id ruleID) *rule {
	position, found := t.positions[id]
	if !found {
		return nil
	}
	return &t.rules[position]
}

func (t *text) has(id ruleID) bool {
	return t.find(id) != nil
}

// parse reads the source of a table of the given type. Each of its lines must end with a newline.
func parse(typ string, source []byte) *text {
	rules, lineNumbers := split(string(source))
	for parsed := range pattern.RuleTexts(typ, source) {
		if i, found := slices.BinarySearch(lineNumbers, parsed.Line); found {
			rules[i].pattern = strings.TrimSpace(parsed.Pattern)
			rules[i].result = parsed.Result
		}
	}
	if typ == dict.TypeCIDR {
		for parsed := range pattern.NetworkRules(source) {
			if i, found := slices.BinarySearch(lineNumbers, parsed.Line); found {
				rules[i].network = parsed.Network
				rules[i].result = parsed.Result
			}
		}
	}

	t := &text{rules: rules, positions: make(map[ruleID]int, len(rules))}
	repeats := map[ruleID]int{}
	var open []string // the IF lines without an ENDIF so far
	for i := range rules {
		r := &rules[i]
		if !r.isNetwork() {
			r.words = strings.Join(strings.Fields(cmp.Or(r.pattern, r.source)), " ")
		}
		if !r.isBlank() && !r.isComment() {
			r.conditions = strings.Join(open, "\n")
			open = openAfter(open, r)
		}
		t.noteKindOf(r)
		if t.find(r.ruleID) != nil {
			repeats[r.ruleID]++
			r.repeat = repeats[r.ruleID]
		}
		t.positions[r.ruleID] = i
	}
	return t
}

// openAfter returns the IF lines that are open after a rule, given those that are open before it.
func openAfter(open []string, r *rule) []string {
	keyword := r.words[:len(r.words)-len(strings.TrimLeftFunc(r.words, unicode.IsLetter))]
	switch {
	case strings.EqualFold(keyword, "if"):
		return append(open, r.words)
	case strings.EqualFold(keyword, "endif") && len(open) > 0:
		return open[:len(open)-1]
	default:
		return open
	}
}

// noteKindOf updates prefixLengths and hasNonNetworkRules for a rule of the text.
func (t *text) noteKindOf(r *rule) {
	switch {
	case r.isBlank(), r.isComment():
		return
	case !r.isNetwork():
		t.hasNonNetworkRules = true
	case !slices.Contains(t.prefixLengths, r.network.Bits()):
		t.prefixLengths = append(t.prefixLengths, r.network.Bits())
	}
}

// split returns rules that have only their source, and the number of the first line of each.
func split(source string) (rules []rule, lineNumbers []int) {
	rules = make([]rule, 0, strings.Count(source, "\n"))
	number := 1
	for source != "" {
		first := firstRule(source)
		rules = append(rules, rule{source: first})
		lineNumbers = append(lineNumbers, number)
		number += strings.Count(first, "\n")
		source = source[len(first):]
	}
	return rules, lineNumbers
}

// firstRule returns the first line of a source with its continuation lines, including any comments between them.
func firstRule(source string) string {
	ruleEnd := 0
	offset := 0
	for line := range strings.Lines(source) {
		content := strings.TrimLeft(line, dict.Blanks)
		hasContent := content != "" && content[0] != '#'
		isIndented := content != line
		if offset == 0 && !hasContent {
			return line // Nothing continues a comment or a blank line.
		}
		if offset > 0 && hasContent && !isIndented {
			break
		}
		offset += len(line)
		if hasContent {
			ruleEnd = offset
		}
	}
	return source[:ruleEnd]
}

// largerNetworks yields the first rule of each network that contains a given one, and is larger.
func (t *text) largerNetworks(network netip.Prefix) iter.Seq[*rule] {
	return func(yield func(*rule) bool) {
		for _, bits := range t.prefixLengths {
			if bits >= network.Bits() {
				continue
			}
			larger := t.find(ruleID{network: netip.PrefixFrom(network.Addr(), bits).Masked()})
			if larger != nil && !yield(larger) {
				return
			}
		}
	}
}

// movedSince returns the rules that an earlier text has too, but at another place among the rules that both have.
func (t *text) movedSince(earlier *text) map[ruleID]bool {
	// Each shared rule is named by its position in t, so that diff(1) can compare the two orders.
	var shared []int
	for _, r := range earlier.rules {
		if position, found := t.positions[r.ruleID]; found && !r.isBlank() && !r.isComment() {
			shared = append(shared, position)
		}
	}
	if slices.IsSorted(shared) {
		return nil
	}
	var oldOrder, newOrder []string
	for i, position := range slices.Sorted(slices.Values(shared)) {
		oldOrder = append(oldOrder, strconv.Itoa(shared[i]))
		newOrder = append(newOrder, strconv.Itoa(position))
	}
	moved := map[ruleID]bool{}
	for _, line := range pattern.DiffLines(oldOrder, newOrder) {
		if !line.Added {
			moved[t.rules[shared[line.Number-1]].ruleID] = true
		}
	}
	return moved
}
