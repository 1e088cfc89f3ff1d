package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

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

// A table with the right content is of no use if the running Postfix cannot reach it, for example because proxymap(8) denies it, or the
// front end cannot connect to the agent. So each stage ends with lookups under the names that main.cf has, or is about to get. The
// content was compared before, so a sample is enough to show that each name leads to the right table.
//
// For hash:/etc/postfix/virtual, the name is proxy:raft:virtual, or that of its mirror (a local file that the agent keeps current). When the
// migration is reverted, only proxied originals are tested here, because the others were tested as they were written.

const (
	// probeTable shows that proxymap(8) answers, even if Postfix uses no raft table.
	probeTable = "proxy:static:postraft"

	// probeKey shows that Postfix can use a table, even an empty one. It has no "@", so it is never deferred as an unknown recipient.
	probeKey = "key"

	// settleTimeout is how long a verification is repeated. Others may be changing the tables.
	settleTimeout = 5 * time.Second

	// sampleSize is about how many keys of each table are looked up.
	sampleSize = 1000
)

// errServiceFailed means that not even probeTable can be looked up, so the fault is in no table of the site.
var errServiceFailed = errors.New("the proxymap service does not work")

// verifyPrepared is like verifyLookups, but also fails unless the proxymap service still serves tables besides raft tables.
func (r *Relay) verifyPrepared(ctx context.Context, p *plan.Plan, c *diff.Change) error {
	if err := r.awaitThrottledService(ctx, c); err != nil {
		return err
	}
	err := rollout.Retry(ctx, settleTimeout, func() error {
		if err := r.probeService(ctx); err != nil {
			return err
		}
		return r.verifyAttached(ctx, p)
	})
	if err != nil {
		return err
	}
	if err := r.verifyServices(ctx, p); err != nil {
		return err
	}
	if err := r.verifyNewlyProxied(ctx, p); err != nil {
		return err
	}
	return r.verifyLookups(ctx, p)
}

// probeService returns an errServiceFailed unless the proxymap service answers one lookup.
func (r *Relay) probeService(ctx context.Context) error {
	answers, err := load.Postfix(ctx, r.postfix, probeTable, []string{probeKey})
	if err != nil {
		return fmt.Errorf("%w: %w", errServiceFailed, err)
	}
	if !answers[0].Found {
		return fmt.Errorf("%w: %s has no answer; see the mail log", errServiceFailed, probeTable)
	}
	return nil
}

// verifyAttached fails if the front end that has just answered is not connected to the agent. The answer does not prove that, because the
// front end can also get it from the stock proxymap(8), or from its standby copy.
func (r *Relay) verifyAttached(ctx context.Context, p *plan.Plan) error {
	if p.IsRevert() {
		return nil // A revert must work without the agent.
	}
	status, err := r.config.Agent.Status(ctx)
	if err != nil {
		return err
	}
	// An agent of version 1.8 or earlier lists no instances. One that is not ready leaves the lookups to the standby.
	for _, state := range status.Postfix {
		if status.Ready && !state.Attached && fsutil.IsSameFile(state.ConfigDir, p.Settings.Dir()) {
			return errors.New("the front end in master.cf cannot connect to the agent; see the mail log")
		}
	}
	return nil
}

// verifyServices fails unless chrooted daemons can reach proxymap(8). postmap(1) does not show that, because it may find another socket
// under the same name.
func (r *Relay) verifyServices(ctx context.Context, p *plan.Plan) error {
	settings := p.Settings
	for _, service := range settings.Services {
		usesFrontEnd := settings.ProxymapServiceOf(service) == settings.Value("proxymap_service_name")
		if !usesFrontEnd || !settings.IsChrooted(service) || p.IsRevert() {
			continue
		}
		if err := load.TryAsDaemon(ctx, settings, service, probeTable); err != nil {
			return fmt.Errorf("the chrooted service %s cannot reach proxymap(8): %w", service.Name, err)
		}
		return nil // The other services have the same jail.
	}
	return nil
}

// verifyLookups fails unless each table of a plan answers as it should.
func (r *Relay) verifyLookups(ctx context.Context, p *plan.Plan) error {
	for _, t := range p.Tables {
		if !t.Check.Equal() {
			continue // The operator has accepted that with --force.
		}
		if err := r.verifyServer(ctx, p, t); err != nil {
			return err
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
	case p.IsRevert() && u.Proxied:
		return "proxy:" + t.Name.String()
	case p.IsRevert():
		return "" // The file was tested as it was written.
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

// verifyName compares the answers under one name with those of the raft table, or in a revert with those of the file.
func (r *Relay) verifyName(ctx context.Context, p *plan.Plan, t *plan.Table, name string) error {
	sample, err := r.sampleOf(ctx, t)
	if err != nil {
		return err
	}
	expected := func(keys []string) ([]load.Answer, error) {
		if p.IsRevert() {
			return load.Postfix(ctx, r.postfix, t.Name.String(), keys)
		}
		return load.Raft(ctx, r.config.Agent, t.AnsweredBy(), keys, r.Host.Settings.UTF8())
	}
	actual := verify.AskPostfix(ctx, r.postfix, name)
	originals := p.Originals(p.Shared())
	_, hasOriginal := originals[t.AnsweredBy()]
	isStale, hasCopies := r.causesOfDeferral(ctx, t.AnsweredBy())
	switch {
	case p.IsRevert(): // Postfix's own table must answer every key.
	case hasOriginal || isStale:
		actual = onlyKeysOf(expected, actual)
	case len(originals) > 0 || hasCopies:
		// After the outage of a server, an unknown recipient is deferred in any table, including those that came from files.
		if _, err := actual([]string{probeKey}); err != nil {
			return err
		}
		actual = onlyKeysOf(expected, actual)
	}
	if !p.IsRevert() && hasOriginal && strings.HasPrefix(name, observe.RaftPrefix) {
		actual = onlyFailuresOf(expected, actual)
	}
	check, err := verify.Compare(sample, nil, actual, expected)
	if err != nil {
		return err
	}
	if !check.Equal() {
		return fmt.Errorf("%s: %s", name, check.Failure())
	}
	return nil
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

// sampleOf returns a Source whose keys are a sample of a table.
func (r *Relay) sampleOf(ctx context.Context, t *plan.Table) (*load.Source, error) {
	if t.Source != nil {
		sample := *t.Source
		// The comparison of a table on a server fails if no key is found. That rule was applied to its content, and is not needed again.
		sample.Kind = load.SourceText
		sample.ExtraKeys = nil
		sample.SkipKeys = sample.Entries / sampleSize
		return &sample, nil
	}

	// Postfix was already using this raft table, so it has not been loaded. The sample has no entries, and only its first keys as test keys.
	sample := &load.Source{
		Aliases: t.IsAliasTable(),
		All:     func(func(key, value []byte) bool) {},
	}
	err := r.config.Agent.Entries(ctx, t.AnsweredBy(), nil, func(key, _ []byte) error {
		if len(sample.ExtraKeys) < sampleSize {
			sample.ExtraKeys = append(sample.ExtraKeys, string(key))
		}
		return nil
	})
	return sample, err
}

// verifyServer fails unless proxymap(8) can use a table on a server to which a revert returns. The table has worked for root, but
// proxymap may be unable to read its file, or to reach the server.
func (r *Relay) verifyServer(ctx context.Context, p *plan.Plan, t *plan.Table) error {
	if len(t.ProbeKeys) == 0 || !t.IsProxied() || p.Options.Force {
		return nil
	}
	err := rollout.Retry(ctx, settleTimeout, func() error {
		_, err := load.Postfix(ctx, r.postfix, "proxy:"+t.Name.String(), t.ProbeKeys)
		return err
	})
	if err != nil {
		return fmt.Errorf("%w; see the mail log, or in an emergency switch anyway with --force", err)
	}
	return nil
}
