package settings

// This file checks the entries of smtp_sasl_password_maps, which have the form
//
//	[smtp.example.com]:587   user:password
//	ann@example.com          user:password
//
// Invariant: no finding has any part of a password. In a malformed line that can be anywhere, also in the key. So a finding has only
// the number of its line, and a key only if nextHopForm matches it.

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/api"
	"postraft/ops/check/internal/model"
)

// auditLogins reports the logins that smtp(8) ignores or cannot use.
func (c *Checker) auditLogins(list parameterTables) {
	looksUpSenders := slices.ContainsFunc(list.uses, func(u model.Use) bool {
		return maincf.IsYes(u.Service.Value("smtp_sender_dependent_authentication"))
	})
	for _, table := range list.tables {
		if dict.IsPattern(table.entries.Type) {
			continue
		}
		c.reportSkippedLogins(table)
		c.reportEmptyLogins(table)
		if !looksUpSenders {
			c.reportSenderKeys(table)
		}
	}
}

func (c *Checker) reportSkippedLogins(table tableContent) {
	if len(table.skipped) == 0 {
		return
	}
	lines := strings.Split(string(table.file.Text), "\n")
	for _, skipped := range table.skipped {
		problem := api.Problem{
			Kind:    api.InvalidValue,
			Table:   table.name,
			File:    table.file.Path,
			Line:    skipped.Line,
			Message: "Postfix ignores this line, because it is not a key that is followed by a login",
			Hint:    "write the next hop, white space, and user:password",
		}
		if skipped.Line >= 1 && skipped.Line <= len(lines) {
			key, login := dict.NextWord(string(dict.Fold([]byte(lines[skipped.Line-1]))))
			first := table.file.PlaceOf(key).Line
			if _, exists := table.entries.Get([]byte(key)); exists && login != "" && first < skipped.Line {
				problem.Message = fmt.Sprintf("Postfix ignores this login, because its key is a duplicate of the one in line %d", first)
				problem.Hint = "keep only the right one"
			}
		}
		c.AddProblem(problem)
	}
}

// reportEmptyLogins reports the values without a user name, as a template leaves them whose variables were not set.
func (c *Checker) reportEmptyLogins(table tableContent) {
	for e := range model.EntriesOf(table.name, table.entries) {
		if e.Value != "" && !strings.HasPrefix(e.Value, ":") {
			continue
		}
		problem := api.Problem{
			Kind:    api.InvalidValue,
			Message: "a login in " + passwordMaps + " has an empty user name, so the server refuses it",
			Hint:    "write user:password, or delete the entry",
		}
		if hostOf(e.Key) != "" {
			problem.Key = e.Key
			problem.Message = fmt.Sprintf("the login for %s has an empty user name, so the server refuses it", e.Key)
		}
		c.report(table, e.Key, problem, c.AddProblem)
	}
}

// reportSenderKeys reports the first key that is a sender. One setting repairs them all.
func (c *Checker) reportSenderKeys(table tableContent) {
	for e := range model.EntriesOf(table.name, table.entries) {
		if strings.Contains(e.Key, "@") {
			problem := api.Problem{
				Kind:    api.IneffectiveKey,
				Message: passwordMaps + " has logins by sender, which Postfix looks up only with smtp_sender_dependent_authentication",
				Hint:    "set smtp_sender_dependent_authentication = yes, or use the next hop as the key",
			}
			c.report(table, e.Key, problem, c.AddProblem)
			return
		}
	}
}
