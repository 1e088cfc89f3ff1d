package apply

// This file has the lookups with which a migration tests a running Postfix. A raft table with the right content is of no use if Postfix cannot
// reach it, for example because proxymap(8) denies it, or because the front end, which is postraft's proxymap(8), cannot connect to the agent.
//
// So each table is looked up under its live names, which are those that main.cf and master.cf have after the migration. For
// hash:/etc/postfix/virtual, that is proxy:raft:virtual, or the name of its mirror, a local file that the agent keeps equal to the raft table.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/adopt/internal/verify"
	"postraft/ops/api"
	"postraft/ops/internal/fsutil"
)

// testRaftTables fails unless Postfix could use the front end, the raft tables, and the tables that get the prefix "proxy:".
func (r *Relay) testRaftTables(ctx context.Context, p *plan.Plan, c *diff.Change) error {
	if err := r.awaitThrottledService(ctx, c); err != nil {
		return err
	}
	err := rollout.Retry(ctx, settleTimeout, func() error {
		if err := r.probeService(ctx); err != nil {
			return err
		}
		return r.verifyAttached(ctx)
	})
	if err != nil {
		return err
	}
	if err := verifyServices(ctx, p.Settings); err != nil {
		return err
	}
	if err := r.verifyNewlyProxied(ctx, p); err != nil {
		return err
	}
	return r.verifyRaftLookups(ctx, p)
}

// verifyAttached fails if the front end that has just answered is not connected to the agent. The answer does not prove that, because the
// front end can also get it from the stock proxymap(8), or from its standby copy.
func (r *Relay) verifyAttached(ctx context.Context) error {
	status, err := r.config.Agent.Status(ctx)
	if err != nil {
		return err
	}
	// An agent of version 1.8 or earlier lists no instances. One that is not ready leaves the lookups to the standby.
	for _, state := range status.Postfix {
		if status.Ready && !state.Attached && fsutil.IsSameFile(state.ConfigDir, r.Host.Settings.Dir()) {
			return errors.New("the front end in master.cf cannot connect to the agent; see the mail log")
		}
	}
	return nil
}

// verifyServices fails unless chrooted daemons can reach proxymap(8). postmap(1) does not show that, because it may find another socket
// under the same name.
func verifyServices(ctx context.Context, settings *observe.Settings) error {
	for _, service := range settings.Services {
		usesFrontEnd := settings.ProxymapServiceOf(service) == settings.Value("proxymap_service_name")
		if !usesFrontEnd || !settings.IsChrooted(service) {
			continue
		}
		if err := load.TryAsDaemon(ctx, settings, service, probeTable); err != nil {
			return fmt.Errorf("the chrooted service %s cannot reach proxymap(8): %w", service.Name, err)
		}
		return nil // The other services have the same jail.
	}
	return nil
}

// verifyRaftLookups fails unless each table of a plan has the answers of its raft table under all its live names.
func (r *Relay) verifyRaftLookups(ctx context.Context, p *plan.Plan) error {
	for _, t := range p.Tables {
		if !t.Check.Equal() {
			continue // A table that has failed its comparison is not switched.
		}
		for _, name := range liveNames(p, t) {
			err := rollout.Retry(ctx, settleTimeout, func() error { return r.verifyName(ctx, p, t, name) })
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// liveNames returns the names by which Postfix looks up a table after the change, except those that were verified with its content.
func liveNames(p *plan.Plan, t *plan.Table) []string {
	var names []string
	for _, u := range t.Uses {
		if name := liveName(p, t, u); name != "" {
			names = append(names, name)
		}
	}
	if t.Mirror != "" {
		names = append(names, t.Mirror)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// liveName returns the name to verify for one use, or "" if there is none.
func liveName(p *plan.Plan, t *plan.Table, u *plan.Use) string {
	switch {
	case t.SkipsEntries || u.IsCache:
		return "" // Its entries are not known.
	case t.MigratedTo != "":
		return earlierMigrationName(t, u)
	case t.RaftTable != "" && u.StaysBecause == "":
		return p.NameIn(t, u)
	default:
		return ""
	}
}

// earlierMigrationName returns the name for a use of a table that is already a raft table or a mirror. This run may change the one into
// the other.
func earlierMigrationName(t *plan.Table, u *plan.Use) string {
	becomesRaftTable := strings.HasPrefix(u.UpgradedName, observe.RaftPrefix)
	switch {
	case becomesRaftTable:
		return u.UpgradedName
	case u.UpgradedName != "":
		return t.Mirror // UpgradedName may be a list, with a stamp before the mirror.
	case t.Name.Type == dict.RaftType:
		return observe.RaftPrefix + t.MigratedTo
	default:
		return t.Name.String()
	}
}

// verifyName compares the answers under one name with those of the raft table.
func (r *Relay) verifyName(ctx context.Context, p *plan.Plan, t *plan.Table, name string) error {
	sample, err := r.sampleOf(ctx, t)
	if err != nil {
		return err
	}
	expected := func(keys []string) ([]load.Answer, error) {
		return load.Raft(ctx, r.config.Agent, t.AnsweredBy(), keys, r.Host.Settings.UTF8())
	}
	actual := verify.AskPostfix(ctx, r.postfix, name)
	originals := p.Originals(p.Shared())
	_, hasOriginal := originals[t.AnsweredBy()]
	isStale, hasCopies := r.causesOfDeferral(ctx, t.AnsweredBy())
	switch {
	case hasOriginal || isStale:
		actual = onlyKeysOf(expected, actual)
	case len(originals) > 0 || hasCopies:
		// After the outage of a server, an unknown recipient is deferred in any table, including those that came from files.
		if _, err := actual([]string{probeKey}); err != nil {
			return err
		}
		actual = onlyKeysOf(expected, actual)
	}
	if hasOriginal && strings.HasPrefix(name, observe.RaftPrefix) {
		actual = onlyFailuresOf(expected, actual)
	}
	return compareAnswers(name, sample, actual, expected)
}

// causesOfDeferral reports why a healthy relay may answer a miss in a raft table with a temporary failure. The table may be stale, for
// example because the import of its watched file was refused, or a fallback copy may have just answered for its server.
func (r *Relay) causesOfDeferral(ctx context.Context, raftTable string) (isStale, hasCopies bool) {
	status, err := r.config.Agent.Status(ctx)
	if err != nil {
		return false, false // The lookups that follow report the failure of the agent.
	}
	isStale = slices.ContainsFunc(status.StaleTables, func(stale api.StaleTable) bool { return stale.Table == raftTable })
	return isStale, len(status.Fallbacks) > 0
}

// onlyFailuresOf returns a lookup that fails if Postfix's does, and otherwise has the answers of the raft table. It is for a table whose
// original answers, because the database may have changed since the last sync.
func onlyFailuresOf(askRaft, askPostfix verify.Lookup) verify.Lookup {
	return func(keys []string) ([]load.Answer, error) {
		if _, err := askPostfix(keys); err != nil {
			return nil, err
		}
		return askRaft(keys)
	}
}

// onlyKeysOf returns a lookup that asks Postfix only for the keys that a raft table has. For any other key, Postfix gets the answer of the
// SQL or LDAP table that the raft table has replaced, which may have more, or a temporary failure.
func onlyKeysOf(askRaft, askPostfix verify.Lookup) verify.Lookup {
	return func(keys []string) ([]load.Answer, error) {
		answers, err := askRaft(keys)
		if err != nil {
			return nil, err
		}
		var foundKeys []string
		var positions []int
		for i, answer := range answers {
			if answer.Found {
				foundKeys = append(foundKeys, keys[i])
				positions = append(positions, i)
			}
		}
		fromPostfix, err := askPostfix(foundKeys)
		if err != nil {
			return nil, err
		}
		for i, position := range positions {
			answers[position] = fromPostfix[i]
		}
		return answers, nil
	}
}
