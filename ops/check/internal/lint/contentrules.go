package lint

// A rule such as "/^Subject:/ REJECT" in header_checks stops all mail. This file finds such rules by applying the table to a few sample
// messages. If it stops every one of them, it would stop any other too.

import (
	"fmt"
	"strings"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/relays/syntax"
)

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
	if line == 0 {
		return
	}
	if before != nil && lineThatStopsAll(before, parameter) != 0 {
		return // The problem is not new.
	}
	for e := range model.EntriesOf(table, c.After(table)) {
		if e.Line == line {
			keyword, _ := syntax.SplitAction(e.Value)
			message := fmt.Sprintf("the rule %s applies %s to every ordinary message", findings.Shorten(e.Key), strings.ToUpper(keyword))
			c.ReportCaused(e, api.Problem{Kind: api.MailLost, Message: message, Hint: "make the pattern more specific"}, "")
		}
	}
}

// lineThatStopsAll returns 0 if some ordinary message passes the rules. Otherwise it returns the line of the rule that stops the last one.
func lineThatStopsAll(rules *fsm.Table, parameter string) int {
	line := 0
	for _, message := range ordinaryMessages(parameter) {
		line = lineThatStops(rules, message)
		if line == 0 {
			return 0
		}
	}
	return line
}

// lineThatStops returns the line of the rule that stops a message, or 0. HOLD does not count, because some virus scanners take all mail
// from the hold queue.
func lineThatStops(rules *fsm.Table, message []string) int {
	for _, text := range message {
		match, err := rules.Match([]byte(text), 0)
		if err != nil {
			continue
		}
		keyword, _ := syntax.SplitAction(strings.ToUpper(string(match.Value)))
		if keyword == "REJECT" || keyword == "DISCARD" || keyword == "REDIRECT" {
			return match.Line
		}
	}
	return 0
}
