package service

import (
	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// A change is authorized twice. admit checks what the request names, before an upload is read or an
// error can reveal anything about other entries. authorizePlan checks everything that the change
// actually writes, which for an undo or an import is only known later.

// admit returns an error if a change can be rejected from its request alone.
func (s *Session) admit(change submission) error {
	if err := s.requirePrivilege(change, change.Privilege); err != nil {
		return err
	}
	admitted := map[string]bool{}
	for i, target := range change.targets {
		if !admitted[target.Table] {
			if err := s.authorizeTable(change, target.Table); err != nil {
				return err
			}
			admitted[target.Table] = true
		}
		if target.Key == nil || s.rights.CanSeeKey(target.Table, target.Key) {
			continue
		}
		if change.ListsChanges {
			return auth.Denied("the token %s has no access to the key of changes[%d]", s.rights.Name(), i)
		}
		return s.rights.OtherDomainError()
	}
	return nil
}

func (s *Session) requirePrivilege(change submission, privilege tables.Privilege) error {
	switch privilege {
	case tables.ManagesTables:
		return s.Require(auth.ManageTables, "")
	case tables.OperatesCluster:
		return s.Require(auth.OperatorOnly, "")
	case tables.DeploysTables:
		// An apply of some domains would count as the last apply of the whole table, and hide the changes of others.
		if s.rights.HasDomains() {
			return auth.Denied("the token %s is limited to domains, so it can import tables but not apply a directory", s.rights.Name())
		}
	}
	if isSearchPreview(change) {
		return s.Require(auth.Authenticated, "")
	}
	return s.rights.RequireWriter()
}

func (s *Session) authorizeTable(change submission, table string) error {
	if change.SparesTokens && dict.IsReserved(table) {
		return api.ReasonTokenTable.Errorf("tokens cannot be changed this way")
	}
	if isSearchPreview(change) {
		return s.Require(auth.ReadTable, table)
	}
	return s.Require(auth.WriteTable, table)
}

// isSearchPreview reports whether a change is the dry run of a replacement. That reveals no more than
// a search, so it only needs the right to read.
func isSearchPreview(change submission) bool {
	return change.PreviewIsSearch && change.DryRun
}

// authorizePlan returns an error unless the caller may write every table and key of a plan.
func (s *Session) authorizePlan(change submission, plan *tables.Plan) error {
	if err := s.requirePrivilege(change, plan.Privilege()); err != nil {
		return err
	}
	for _, table := range plan.Tables {
		if err := s.authorizeTable(change, table.Name); err != nil {
			return err
		}
		if err := s.authorizeKeys(table); err != nil {
			return err
		}
		if err := s.authorizeFallback(change, plan, table); err != nil {
			return err
		}
	}
	return nil
}

// authorizeKeys returns an error if a change reaches beyond the caller's domains.
func (s *Session) authorizeKeys(table *tables.TableChange) error {
	if !s.rights.HasDomains() {
		return nil
	}
	if table.Structural {
		return s.rights.OtherDomainError()
	}
	owns := s.node.Owner(table.Name)
	for key := range table.Writes() {
		if !owns(key) {
			return s.rights.OtherDomainError()
		}
	}
	return nil
}

// undoGuard returns the checks that an undo must pass before it may explain why it is not possible.
// Its errors do not name the table, which the caller may not even know about.
func (s *Session) undoGuard(change submission, index uint64) tables.Guard {
	foreign := auth.Denied("change %d includes entries that the token %s has no access to", index, s.rights.Name())
	return tables.Guard{
		Table: func(table string) error {
			if !s.rights.CanSeeTable(table) {
				return foreign
			}
			return s.authorizeTable(change, table)
		},
		Key: func(table string, key []byte) error {
			if !s.rights.CanSeeKey(table, key) {
				return foreign
			}
			return nil
		},
	}
}
