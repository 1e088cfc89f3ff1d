package service

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
	"postraft/ops/tables/changeset"
)

// A fallback copy answers for an SQL or LDAP table while its server is down, so it must have only what that server has said. Three rules
// keep it private:
//
//   - No token can read or write it, whatever its rights; see auth.Rights.CanSeeTable.
//   - Only its reader, the job that synchronizes it, writes entries. An operator can drop it, and restore it from a snapshot file.
//   - It has no secret values, because every node and every snapshot file would have them too.

// authorizeFallback returns an error if a part of a plan makes or changes a fallback copy without the right to do so. Forcing does not
// help.
func (s *Session) authorizeFallback(change submission, plan *tables.Plan, table *tables.TableChange) error {
	isReader := s.rights.IsJob() && change.OverrideSource
	mayBeRestore := change.Privilege == tables.OperatesCluster  // The restore of a snapshot file needs that privilege.
	isMissing := !table.Creates && plan.Peek(table.Name) == nil // The commit will fail, and say so.
	if isReader || mayBeRestore || isMissing {
		return nil
	}
	if err := s.denyNewFallback(table); err != nil {
		return err
	}
	return s.service.refuseNewAnswers(plan, table)
}

// denyNewFallback returns an error if a token would give a table the name or the header of a fallback copy. That would hide an ordinary
// table from other tokens, and erase its history.
func (s *Session) denyNewFallback(table *tables.TableChange) error {
	after := table.After() // It is nil after a drop, and Item then finds nothing.
	if !s.rights.HasAllRights() && fallback.IsCopy(table.Name, after.Item) {
		return auth.Denied("the token %s may not make table %s a fallback copy", s.rights.Name(), table.Name)
	}
	return nil
}

// refuseNewAnswers returns an error if a change would make a fallback copy give answers that its server has not given.
func (s *Service) refuseNewAnswers(plan *tables.Plan, table *tables.TableChange) error {
	if s.hasFallbackSource(table.Name) && !keepsAnswers(plan, table) {
		return api.Errorf(api.Refused, "table %s is a fallback copy, which only its reader changes", table.Name).
			AdviseUnchanged("make the change in the database")
	}
	return nil
}

// hasFallbackSource reports whether some node fills a table as a fallback copy.
func (s *Service) hasFallbackSource(table string) bool {
	state, hasSource := s.config.Sources.SourceOf(table)
	return hasSource && strings.HasPrefix(state.Source, "fallback:")
}

// keepsAnswers reports whether every answer that a fallback copy gives after a change is one that it gave before.
func keepsAnswers(plan *tables.Plan, table *tables.TableChange) bool {
	// A structural change concerns the table as a whole, so its list of changed keys does not show all of its effect.
	if table.Structural {
		after := table.After()
		if after == nil {
			return true // A dropped copy gives no answers at all.
		}
		// New settings leave the entries alone, unless they make the table a cache, whose entries can expire or be evicted.
		return plan.OnlyConfigures() && !after.Settings.IsCache()
	}
	return !changeset.HasAny(changeset.Filter(table.Changes(), changeset.IsEffective))
}

// EndTemporaryValues deletes the temporary values of a fallback copy. A stored copy may have some that a token has written, and an import
// leaves them in place.
func (s *Service) EndTemporaryValues(ctx context.Context, name string) error {
	table, exists := s.node.FSM().State().Table(name)
	if !exists || table.TemporaryLen() == 0 {
		return nil
	}
	var edits []tables.Edit
	for key := range table.TemporaryItems() {
		edits = append(edits, tables.Edit{Table: name, Key: bytes.Clone(key), Details: tables.Details{OnlyTemporary: true}})
	}
	for part := range slices.Chunk(edits, tables.MaxEdits) {
		_, err := s.Session(auth.Job()).Submit(ctx, &tables.EditEntries{Edits: part}, WriteOptions{OverrideSource: true, AcceptProblems: true})
		if err != nil {
			return err
		}
	}
	s.config.Logger.Warn("deleted temporary values from a fallback copy; they may have misdirected mail", "table", name, "entries", len(edits))
	return nil
}

// HasSecretValues reports whether a Postfix instance of this host uses an SQL or LDAP table for secrets, or for an unknown purpose.
func (s *Service) HasSecretValues(ctx context.Context, table dict.Name) bool {
	uses, err := s.config.Relays.LocalUses(ctx, table.String())
	return err != nil || catalog.HoldSecrets(uses...)
}

// ListsRecipients is catalog.ListsRecipients for the uses of a raft table on all relays, or of any other table on this host.
func (s *Service) ListsRecipients(ctx context.Context, table dict.Name) bool {
	return catalog.ListsRecipients(s.usesOfName(ctx, table)...)
}

// ValidatesRecipients is catalog.ValidatesRecipients for the same uses as in ListsRecipients.
func (s *Service) ValidatesRecipients(ctx context.Context, table dict.Name) bool {
	return catalog.ValidatesRecipients(s.usesOfName(ctx, table)...)
}

func (s *Service) usesOfName(ctx context.Context, table dict.Name) []catalog.Use {
	if table.Type == dict.RaftType {
		return s.config.Relays.Usage(ctx).Uses(table.Map)
	}
	uses, _ := s.config.Relays.LocalUses(ctx, table.String()) // After an error, no use is known.
	return uses
}
