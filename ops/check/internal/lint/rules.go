package lint

// This file checks the rules of a pattern table in relation to each other.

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
	"postraft/ops/internal/postfix/catalog"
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

// A shadow is a rule that never applies, with the earlier one that takes its keys.
type shadow struct {
	rule    model.Entry
	earlier model.Entry
}

func (c *Checker) checkShadows(table string, before *fsm.Table) {
	if !slices.ContainsFunc(c.Uses[table], func(u model.Use) bool {
		return u.Role != catalog.Networks && u.Role != catalog.Domains && u.Role != catalog.Recipients
	}) {
		return // The results of these roles mean nothing.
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
			Hint: "move it before that rule, or delete it",
		}
		c.ReportCaused(found.rule, problem, found.earlier.Key)
	}
}

// findShadows returns the rules that an earlier rule with another effect hides completely. Published lists often overlap, which does no
// harm while the effect is the same.
func findShadows(name string, listing *fsm.Table) []shadow {
	var shadows []shadow
	if listing.Type == dict.TypeCIDR {
		shadows = findNetworkShadows(name, listing)
	} else {
		shadows = findExpressionShadows(name, listing)
	}
	return slices.DeleteFunc(shadows, func(s shadow) bool { return model.EffectOf(s.rule.Value) == model.EffectOf(s.earlier.Value) })
}

func findNetworkShadows(name string, listing *fsm.Table) []shadow {
	asEntry := func(rule pattern.NetworkRule) model.Entry {
		return model.Entry{Table: name, Key: string(pattern.AppendNetwork(nil, rule.Network)), Value: rule.Result, Line: rule.Line}
	}
	var shadows []shadow
	earlier := map[netip.Prefix]pattern.NetworkRule{}
	var lengths []int // of the networks in earlier
	for rule := range pattern.NetworkRules(pattern.Text(listing.After(nil))) {
		if listing.TemporaryLen() > 0 && listing.Item(pattern.LineKey(rule.Line)).IsTemporary() {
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
		keyword, _ := model.SplitAction(strings.ToLower(strings.TrimSpace(line)))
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
		case slices.Contains([]string{"/./", "/.*/", "/.+/", "/^/", "/^.*$/", "/^.*/", "/^.+$/", "/(.*)/", "/^(.*)$/"}, e.Key):
			catchAll = e
		default:
			earlier[e.Key] = e
		}
	}
	return shadows
}

// ordinaryMessages returns the lines that a parameter is applied to in some messages, which have only in common what all mail has.
func ordinaryMessages(parameter string) [][]string {
	switch parameter {
	case "header_checks":
		return [][]string{
			{"Received: from mail.first.test (mail.first.test [23.45.67.89])", "From: Ann Berg <ann@first.test>", "To: bob@second.example",
				"Subject: Lunch on Monday", "Date: Mon, 4 Mar 2030 09:15:00 +0100", "Message-ID: <20300304.1@first.test>"},
			{"Received: by out.third.invalid with SMTP id 77", "From: news-7@third.invalid", "To: Sales <sales@fourth.localhost>",
				"Subject: Invoice 4711", "Date: 17 Jul 2031 23:59 -0700", "Message-Id: <xq@third.invalid>"},
		}
	case "mime_header_checks":
		return [][]string{
			{"MIME-Version: 1.0", "Content-Type: text/plain; charset=utf-8"},
			{"Mime-Version: 1.0", `Content-Type: multipart/alternative; boundary="b1"`},
		}
	case "body_checks":
		return [][]string{{"Hello Bob, see you at noon."}, {"Invoice 4711 is attached"}}
	default:
		return nil
	}
}

// checkContentRules reports a rule that ends every ordinary message.
func (c *Checker) checkContentRules(table, parameter string, before *fsm.Table) {
	line := lineThatStopsAll(c.After(table), parameter)
	if line == 0 || before != nil && lineThatStopsAll(before, parameter) != 0 {
		return
	}
	for e := range model.EntriesOf(table, c.After(table)) {
		if e.Line == line {
			action, _ := model.SplitAction(e.Value)
			message := fmt.Sprintf("the rule %s applies %s to every ordinary message", findings.Shorten(e.Key), strings.ToUpper(action))
			c.Report(e, api.MailLost, message, "make the pattern more specific")
		}
	}
}

// lineThatStopsAll returns the line of a rule that stops an ordinary message if the rules stop all of them, and otherwise 0. HOLD does
// not count, because some virus scanners take all mail from the hold queue.
func lineThatStopsAll(rules *fsm.Table, parameter string) int {
	line := 0
	for _, message := range ordinaryMessages(parameter) {
		line = 0
		for _, text := range message {
			match, err := rules.Match([]byte(text), 0)
			action, _ := model.SplitAction(strings.ToUpper(string(match.Value)))
			if err == nil && line == 0 && (action == "REJECT" || action == "DISCARD" || action == "REDIRECT") {
				line = match.Line
			}
		}
		if line == 0 {
			return 0
		}
	}
	return line
}
