package plan

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/source"
	"postraft/proxy/postcmd"
)

// A new relay may get its main.cf from the template of a migrated one. It then uses raft tables from the start, and has no record of the
// tables that those have replaced:
//
//	virtual_alias_maps = proxy:raft:alias
//	proxy_read_maps = ... proxy:mysql:/etc/postfix/alias.cf
//
// Without a source of its own, its agent would not confirm misses with the server, and so reject new addresses. The cluster knows that
// "alias" is synchronized from mysql:/etc/postfix/alias.cf.postraft, which names the original.
//
// This file adds that original to the relay's record of its migration, as if this relay had migrated the table itself. The later steps of
// the plan compare the record with the agent's settings, find that the source and its file are missing, and add them.

// recoverOriginals records the original of each raft table for which this relay has Postfix's file, an approval, and access to the server.
func (p *Plan) recoverOriginals(ctx context.Context, postfix postcmd.Postfix, logins refusedLogins) {
	if !p.canAddFallbacks() {
		return
	}
	for _, t := range p.Tables {
		original, isKnown := p.originalInCluster(t)
		if !isKnown {
			continue
		}
		// The entries are not needed. Loading them shows that this relay can reach the server.
		_, err := logins.load(ctx, postfix, p.Settings, original)
		if err != nil {
			t.AddAdvice(fmt.Sprintf("mail for a new address is rejected until the next sync, because this relay cannot read %s: %v", original, err))
			continue
		}
		for _, u := range t.Uses {
			p.Record.AddReplacement(migration.Replacement{
				Parameter: u.Parameter.String(),
				Original:  "proxy:" + original.String(),
				RaftTable: t.MigratedTo,
			})
		}
		p.recoveredSources = append(p.recoveredSources, t.MigratedTo)
	}
}

// originalInCluster returns the table that a raft table has replaced on other relays, if this relay could use it but has no record of it.
func (p *Plan) originalInCluster(t *Table) (original dict.Name, isKnown bool) {
	raftTable := t.MigratedTo // the name after "raft:" in main.cf
	isRecorded := p.Record.OriginalInAnyParameter(baseline.AnyParameter, raftTable) != ""
	if t.Name.Type != dict.RaftType || isRecorded {
		return dict.Name{}, false
	}
	sources := p.Observed.Agent.Sources
	i := slices.IndexFunc(sources, func(state api.SourceState) bool { return state.Table == raftTable })
	if i < 0 {
		return dict.Name{}, false
	}
	name, isFromMigration := strings.CutSuffix(sources[i].Source, source.CopySuffix)
	original, err := dict.ParseName(name)
	if err != nil || !isFromMigration || !p.isNamedInApprovals(name) {
		return dict.Name{}, false
	}
	_, err = os.Stat(original.Map)
	if err != nil {
		return dict.Name{}, false
	}
	hasSameQuery := p.clusterHasSource(&Table{Name: original, RaftTable: raftTable})
	return original, hasSameQuery
}
