package lint

// Postfix applies the first rule of a pattern table that matches. This file finds the rules that can therefore never apply. In
//
//	192.0.2.0/24  REJECT
//	192.0.2.7     OK
//
// the first rule shadows the second. The functions work on the listing of a table, which is its rules as numbered lines of text.

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/syntax"
)

// CheckRules reports what is wrong with the rules of a table, and was not in its previous version. before may be nil.
func (c *Checker) CheckRules(table string, before *fsm.Table) {
	if c.MustStop() {
		return
	}
	if before != nil && before.Type != c.After(table).Type {
		before = nil
	}
	c.checkShadows(table, before)
	for _, u := range c.Uses[table] {
		if u.Values == catalog.ContentAction {
			c.checkContentRules(table, u.Parameter, before)
		}
	}
}

// CheckNetworks reports the rules of a cidr table that its new single networks hide, such as a partner's OK inside a blocked network.
// Unlike an audit, it includes temporary networks: whoever bans one for a day has not thought of the partner either.
func (c *Checker) CheckNetworks(table string, before *fsm.Table) {
	if c.MustStop() || !slices.ContainsFunc(c.Uses[table], usesResult) {
		return
	}
	c.checkShadows(table, before)
	if c.After(table).TemporaryLen() == 0 {
		return
	}
	isNeverSkipped := func(int) bool { return false }
	known := map[string]bool{}
	for _, old := range findNetworkShadows(table, before.Listing(), isNeverSkipped) {
		known[old.rule.Key] = known[old.rule.Key] || old.changesEffect()
	}
	listing := c.ListingOf(table)
	for _, found := range findNetworkShadows(table, listing, isNeverSkipped) {
		isTemporary := isTemporaryLine(listing, found.earlier.Line) || isTemporaryLine(listing, found.rule.Line)
		// A temporary value for the very same network is meant to override the permanent one.
		if !isTemporary || known[found.rule.Key] || found.rule.Key == found.earlier.Key || !found.changesEffect() {
			continue
		}
		problem := api.Problem{
			Kind:    api.ShadowedRule,
			Message: fmt.Sprintf("the rule for %s does not apply for now, because %s matches first", found.rule.Key, found.earlier.Key),
			Hint:    "choose a smaller network, or save that rule again as a temporary one",
		}
		problem = findings.WithCause(problem, "the rule for "+found.earlier.Key+" hides others for now", problem.Hint)
		c.ReportCaused(found.rule, problem, found.earlier.Key)
	}
}

func isTemporaryLine(listing *fsm.Table, line int) bool {
	return listing.TemporaryLen() > 0 && listing.Item(pattern.LineKey(line)).IsTemporary()
}

// A shadow is a rule that never applies, with the earlier one that takes its keys.
type shadow struct {
	rule    model.Entry
	earlier model.Entry
}

func (s shadow) changesEffect() bool {
	return model.EffectOf(s.rule.Value) != model.EffectOf(s.earlier.Value)
}

// usesResult reports whether Postfix looks at the result of a rule. For a list of networks, domains or recipients, it only asks whether
// any rule matches, so their order does not matter.
func usesResult(u model.Use) bool {
	return u.Role != catalog.Networks && u.Role != catalog.Domains && u.Role != catalog.Recipients
}

// checkShadows reports the shadowed rules of a table that were not shadowed before.
func (c *Checker) checkShadows(table string, before *fsm.Table) {
	if !slices.ContainsFunc(c.Uses[table], usesResult) {
		return
	}
	shadows := findShadows(table, c.ListingOf(table))
	known := map[string]bool{}
	if before != nil && len(shadows) > 0 {
		for _, old := range findShadows(table, before.Listing()) {
			known[old.rule.Key] = true
		}
	}
	for _, found := range shadows {
		if known[found.rule.Key] || c.MustStop() {
			continue
		}
		problem := api.Problem{
			Kind: api.ShadowedRule,
			Message: fmt.Sprintf("the rule for %s never applies, because %s in line %d matches first",
				findings.Shorten(found.rule.Key), findings.Shorten(found.earlier.Key), found.earlier.Line),
			Hint: "edit the text of the table: move this line before that rule, or remove the line",
		}
		cause := fmt.Sprintf("the rule for %s in line %d of %s hides others", findings.Shorten(found.earlier.Key), found.earlier.Line, table)
		problem = findings.WithCause(problem, cause, "in the text of the table, move them before that rule, or remove them")
		c.ReportCaused(found.rule, problem, found.earlier.Key)
	}
}

// findShadows returns the rules that an earlier rule with another effect hides completely. Published lists often overlap, which does no
// harm while the effect is the same.
func findShadows(name string, listing *fsm.Table) []shadow {
	var shadows []shadow
	if listing.Type == dict.TypeCIDR {
		// A temporary rule is meant to override others until it expires.
		shadows = findNetworkShadows(name, listing, func(line int) bool { return isTemporaryLine(listing, line) })
	} else {
		shadows = findExpressionShadows(name, listing)
	}
	return slices.DeleteFunc(shadows, func(s shadow) bool { return !s.changesEffect() })
}

// findNetworkShadows returns the networks that lie within an earlier one. Comparing all pairs would be too slow for a large block list.
// Instead, each network is shortened to every prefix length seen so far, and looked up among the earlier ones.
func findNetworkShadows(name string, listing *fsm.Table, isSkipped func(line int) bool) []shadow {
	asEntry := func(rule pattern.NetworkRule) model.Entry {
		return model.Entry{Table: name, Key: string(pattern.AppendNetwork(nil, rule.Network)), Value: rule.Result, Line: rule.Line}
	}
	var shadows []shadow
	earlier := map[netip.Prefix]pattern.NetworkRule{}
	var lengths []int // of the networks in earlier
	for rule := range pattern.NetworkRules(pattern.Text(listing.After(nil))) {
		if isSkipped(rule.Line) {
			continue
		}
		var first pattern.NetworkRule
		for _, length := range lengths {
			if length > rule.Network.Bits() {
				continue
			}
			other, isFound := earlier[netip.PrefixFrom(rule.Network.Addr(), length).Masked()]
			if isFound && (first.Line == 0 || other.Line < first.Line) {
				first = other
			}
		}
		if first.Line != 0 {
			shadows = append(shadows, shadow{rule: asEntry(rule), earlier: asEntry(first)})
			continue
		}
		earlier[rule.Network] = rule
		if !slices.Contains(lengths, rule.Network.Bits()) {
			lengths = append(lengths, rule.Network.Bits())
		}
	}
	return shadows
}

// findExpressionShadows knows only a repeated expression, and one that matches anything. Rules inside an IF hide nothing.
func findExpressionShadows(name string, listing *fsm.Table) []shadow {
	isConditional := map[int]bool{}
	depth := 0
	for number, line := range slices.Collect(strings.Lines(string(pattern.Text(listing.After(nil))))) {
		keyword, _ := syntax.SplitAction(strings.ToLower(strings.TrimSpace(line)))
		switch {
		case keyword == "if" || strings.HasPrefix(keyword, "if/") || strings.HasPrefix(keyword, "if!"):
			depth++
		case keyword == "endif":
			depth--
		}
		isConditional[number+1] = depth > 0
	}

	var shadows []shadow
	earlier := map[string]model.Entry{}
	var catchAll model.Entry
	for e := range model.EntriesOf(name, listing) {
		first, isRepeated := earlier[e.Key]
		switch {
		case isRepeated:
			shadows = append(shadows, shadow{rule: e, earlier: first})
		case catchAll.IsRule():
			shadows = append(shadows, shadow{rule: e, earlier: catchAll})
		case isConditional[e.Line]:
			// The rule applies only to some keys, so it shadows nothing.
		case slices.Contains([]string{"/./", "/.*/", "/.+/", "/^/", "/^.*$/", "/^.*/", "/^.+$/", "/(.*)/", "/^(.*)$/"}, e.Key):
			catchAll = e
		default:
			earlier[e.Key] = e
		}
	}
	return shadows
}
