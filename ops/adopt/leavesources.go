package adopt

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"postraft/dict/source"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/cfedit"
	"postraft/ops/internal/relay/adopted"
)

// The migration has copied the files of SQL and LDAP tables for the agent, with their passwords. Nobody would think of those copies
// when a password is rotated or a host is handed on, so the way back deletes them, together with the sources that read them.

// forgetTimeout limits the wait for the cluster to learn that this node no longer has a source.
const forgetTimeout = 3 * time.Second

// obsoleteCopies returns the copies that no other migrated instance of this host needs.
func (p *Plan) obsoleteCopies() []sourceCopy {
	copies := p.sourceCopies(p.record.Replacements, p.aliases)
	for _, dir := range adopted.Store(p.agentDataDir()).Instances() {
		record, err := adopted.ReadRecord(dir)
		if dir == p.Settings.dir() || err != nil {
			continue
		}
		for _, x := range record.Active() {
			copies = slices.DeleteFunc(copies, func(c sourceCopy) bool {
				return c.mayBeCopyOf(x.Original)
			})
		}
	}
	return copies
}

// mayBeCopyOf reports whether the copy may belong to a table of another instance. The parameters of that instance are not expanded, so
// for a name such as mysql:$sql/alias.cf only the name of the file counts.
func (c sourceCopy) mayBeCopyOf(original string) bool {
	copyName := original + source.CopySuffix
	if strings.Contains(original, "$") {
		return strings.HasSuffix(copyName, filepath.Base(c.name.Map))
	}
	return strings.HasSuffix(copyName, c.name.String())
}

// removeSources adds the removal of the obsolete sources to the steps of the way back.
func (p *Plan) removeSources(s *Steps) {
	for _, c := range p.obsoleteCopies() {
		s.change.removedSettings = append(s.change.removedSettings, c.setting())
		if !p.Options.Apply {
			s.Notes = append(s.Notes, fmt.Sprintf("afterwards, remove the source of %s from the agent's settings, and delete %s, "+
				"which has a copy of the server's password", c.raft, c.name.Map))
			continue
		}
		s.Warnings = append(s.Warnings, fmt.Sprintf("%s is deleted, because it has a copy of the server's password; "+
			"if other relays still use the raft table %s, one of them must have its source", c.name.Map, c.raft))
	}
}

// removeFrom removes a setting from a file of the agent. The interval of a source goes with it, because the agent refuses it alone.
func (s agentSetting) removeFrom(file *cfedit.Main) {
	file.RemoveMember(s.name, s.value)
	if s.name != "source" {
		return
	}
	table, _, _ := strings.Cut(s.value, "=")
	for _, interval := range file.Members("source_interval") {
		if strings.HasPrefix(interval, table+"=") {
			file.RemoveMember("source_interval", interval)
		}
	}
}

// deleteCopies deletes the obsolete copies, and returns notes for the operator.
func (p *Plan) deleteCopies() (notes []string) {
	for _, c := range p.obsoleteCopies() {
		// The operator may have written the query for all entries, and would need it for another migration.
		text, _ := os.ReadFile(c.name.Map)
		for _, name := range []string{"dump_query", "dump_filter"} {
			if value, isSet := cfedit.ParseMain(text).Value(name); isSet {
				notes = append(notes, fmt.Sprintf("%s had: %s = %s", c.name.Map, name, value))
			}
		}
		if err := os.Remove(c.name.Map); err != nil {
			notes = append(notes, fmt.Sprintf("delete the copy of the server's password yourself: %v", err))
		}
	}
	return notes
}

// forgetSources ends the sources of the tables that no other relay uses, so that the cluster does not miss them. If that fails, either
// another node still has the source, or the status says how to end it.
func (r *Relay) forgetSources(ctx context.Context, plan *Plan) {
	for _, t := range plan.Tables {
		if !isServerTable(t.Name) || r.mayBeUsedElsewhere(ctx, t.Raft) {
			continue
		}
		rollout.Retry(ctx, forgetTimeout, func() error {
			if err := r.config.Agent.ForgetSource(ctx, t.Raft); api.HasKind(err, api.Refused) {
				return err
			}
			return nil
		})
	}
}

// mayBeUsedElsewhere reports whether another node uses a raft table, or whether that is unknown.
func (r *Relay) mayBeUsedElsewhere(ctx context.Context, table string) bool {
	relays, err := r.config.Agent.Relays(ctx)
	if err != nil || len(relays.Unknown) > 0 {
		return true
	}
	isOther := func(node string) bool { return node != r.Status.Name }
	return slices.ContainsFunc(relays.Groups, func(group api.RelayGroup) bool {
		return slices.Contains(group.Tables, table) && slices.ContainsFunc(group.Nodes, isOther)
	})
}
