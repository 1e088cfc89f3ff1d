package service

// smtpd(8) asks trivial-rewrite(8) for the address class of a recipient, and caches the answer until it exits. A process that has
// refused to relay for an address therefore keeps refusing it after its domain was added, unless the relay has the restart
// stamp. That typically hits the postmaster who has tested the address just before the change.

import (
	"bytes"
	"context"
	"iter"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/tables"
)

// CachedRejectionWarnings warns if one of some changes of a table lifts a rejection that smtpd(8) may still have in its cache. That cache
// has the results of trivial-rewrite(8), which are the class, the transport and the relocation of an address, but not its aliases.
func (s *Session) CachedRejectionWarnings(ctx context.Context, table string, changes iter.Seq[fsm.Change]) []api.Warning {
	if !s.rights.CanSeeTable(table) {
		return nil
	}
	uses := s.service.config.Relays.Usage(ctx).Uses(table)
	if !s.RestartsSMTPServers(table) {
		if warnings := newDomainWarnings(table, uses, changes); warnings != nil {
			return warnings
		}
	}
	isRelocated := catalog.HasRole(uses, catalog.Relocated)
	if !isRelocated && !catalog.HasRole(uses, catalog.Transport) {
		return nil
	}
	rejects := func(value []byte) bool {
		return value != nil && (isRelocated || bytes.HasPrefix(value, []byte("error:")))
	}
	for change := range changes {
		if rejects(change.Old) && !rejects(change.New) {
			return []api.Warning{{
				Kind:  api.WarnCachedRejection,
				Table: table,
				Text:  "a running SMTP server that has rejected one of these addresses may keep doing so until it exits or Postfix is reloaded",
			}}
		}
	}
	return nil
}

// RestartsSMTPServers reports whether a new domain in a table works at once, because the agent restarts smtpd(8). Only this host is
// examined.
func (s *Session) RestartsSMTPServers(table string) bool {
	restarts := s.service.config.RestartsSMTPServers
	return restarts != nil && restarts(table)
}

// cachedRejectionsOf is CachedRejectionWarnings for a whole plan. Nobody would read the warning of a background job.
func (s *Session) cachedRejectionsOf(ctx context.Context, plan *tables.Plan) []api.Warning {
	if s.rights.IsJob() {
		return nil
	}
	for _, table := range plan.Tables {
		if table.Creates {
			continue // Without the table, lookups have failed and no address was rejected.
		}
		if warnings := s.CachedRejectionWarnings(ctx, table.Name, table.PeekChanges()); warnings != nil {
			return warnings
		}
	}
	return nil
}

// newDomainWarnings warns if some changes of a table with the given uses add a hosted domain.
func newDomainWarnings(table string, uses []catalog.Use, changes iter.Seq[fsm.Change]) []api.Warning {
	if !catalog.HasRole(uses, catalog.Domains) {
		return nil
	}
	for change := range changes {
		if change.Old == nil && change.New != nil && isDomainEntry(change.Key, change.New) {
			return []api.Warning{{
				Kind:  api.WarnCachedRejection,
				Table: table,
				Text: "a running SMTP server that has rejected an address in a new domain may keep doing so until it exits " +
					`or Postfix is reloaded ("postfix reload" on that relay)`,
			}}
		}
	}
	return nil
}

// isDomainEntry tells a domain from an alias. By default virtual_alias_maps has both, and the key of an alias may be a bare name
// such as john.doe.
func isDomainEntry(key, value []byte) bool {
	return bytes.ContainsRune(key, '.') && !bytes.ContainsRune(key, '@') && !bytes.ContainsRune(value, '@')
}
