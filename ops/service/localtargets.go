package service

// This file applies the rule of package localtarget to every write. A local target is a command, a file or an :include: list in the
// aliases of local(8), such as "|/usr/bin/list-post". It is used as the agent's user, who can read the secret of the cluster.
//
//	an operator, or a token with --manage   may write one, and gets a warning
//	a watched file or a source              may write one only to a table that has one already
//	any other token                         may write none

import (
	"bytes"
	"context"
	"fmt"

	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/localtarget"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// guardLocalTargets refuses a local target from a caller who must not gain the rights of the agent's user.
func guardLocalTargets(r *inspection) error {
	token, isToken := r.session.rights.Token()
	isOrdinaryToken := isToken && !token.Manage
	if !isOrdinaryToken && !r.session.rights.IsJob() {
		return nil
	}
	relays := r.session.service.config.Relays.Usage(r.ctx)
	if r.ctx.Err() != nil {
		return context.Cause(r.ctx)
	}
	return r.eachTable(func(table *tables.TableChange) error {
		if _, count := newLocalTargets(relays, r.plan, table); count == 0 {
			return nil
		}
		if isOrdinaryToken {
			return auth.Denied("the token %s may not name a command or a file in table %s, which is in alias_maps", token.Name, table.Name).
				Advise("make the change on a relay, or use a token with --manage")
		}
		if before := r.plan.Peek(table.Name); before != nil && localtarget.AnyNeedsRights(before.Permanent().All()) {
			return nil
		}
		return api.Errorf(api.BadData, "an alias for table %s %s", table.Name, localtarget.Consequence).
			About(api.Subject{Table: table.Name}).
			AdviseUnchanged("move it to an alias file that is not migrated, or accept such aliases by adding the first "+
				"yourself: postraft put --force %s NAME VALUE", table.Name)
	})
}

func (s *Session) localTargetWarnings(ctx context.Context, plan *tables.Plan) []api.Warning {
	relays := s.service.config.Relays.Usage(ctx)
	var warnings []api.Warning
	for _, table := range plan.Tables {
		firstKey, count := newLocalTargets(relays, plan, table)
		if count == 0 || !IsHashTable(plan, table) {
			continue // Each line of a pattern table looks like a path.
		}
		which := fmt.Sprintf("the alias %.100q", firstKey)
		if count > 1 {
			which += fmt.Sprintf(" (like %d more)", count-1)
		}
		warnings = append(warnings, api.Warning{
			Kind:  api.WarnFlawedEntry,
			Table: table.Name,
			Text: fmt.Sprintf("%s in table %s %s, so its mail bounces or waits wherever that user lacks the right",
				which, table.Name, localtarget.Consequence),
			Advice: "to keep the rights of another user, put it into an alias file that is not migrated",
		})
	}
	return warnings
}

// newLocalTargets counts the keys whose new values have a local target, if local(8) reads a mirror of the table.
func newLocalTargets(relays catalog.Usage, plan *tables.Plan, table *tables.TableChange) (firstKey string, count int) {
	if !relays.HasLocalAliasesIn(table.Name) {
		return "", 0
	}
	for key, value := range table.Writes() {
		isKept := bytes.Equal(value, plan.Peek(table.Name).Item(key).Permanent.Value)
		if isKept || !localtarget.NeedsRights(string(value)) {
			continue
		}
		if count == 0 {
			firstKey = string(key)
		}
		count++
	}
	return firstKey, count
}
