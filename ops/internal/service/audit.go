package service

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/check"
	"postraft/ops/internal/postfix"
)

const (
	// configTimeout limits how long a change waits for the configuration of Postfix.
	configTimeout = 5 * time.Second

	// failurePauseFactor bounds the time that changes spend on a configuration that cannot be read. After a failure, the
	// next attempt waits this many times as long as the failed one took.
	failurePauseFactor = 20
	maxFailurePause    = 30 * time.Second
)

// Check returns the problems that the named tables have, as far as the caller may see them. Without names, it covers all
// tables, and for an operator also postraft.cf.
func (s *Session) Check(ctx context.Context, names []string) (api.Review, error) {
	if err := s.requireReadable(names...); err != nil {
		return api.Review{}, err
	}
	// An audit keeps a processor busy for seconds, and lookups need one too.
	select {
	case s.service.auditSlotCh <- struct{}{}:
		defer func() { <-s.service.auditSlotCh }()
	case <-ctx.Done():
		return api.Review{}, fmt.Errorf("wait for another check: %w", context.Cause(ctx))
	}

	state, err := s.node.State()
	if err != nil {
		return api.Review{}, err
	}
	tables := func(name string) *fsm.Table {
		table, _ := state.Table(name)
		return table
	}
	s.service.configFailure.clear()
	site := s.openSite(ctx)
	defer site.close()
	report := site.Audit(ctx, tables, names)
	if err := context.Cause(ctx); err != nil {
		return api.Review{}, api.Errorf(api.Retry, "the check did not finish: %v", err).Advise("allow it more time, or name fewer tables")
	}

	review := api.Review{
		Problems:  report.Problems,
		Unchecked: report.Unchecked,
		Notices:   s.notices(report, site.noConfig),
	}
	for _, name := range names {
		isReported := slices.ContainsFunc(report.Problems, func(p api.Problem) bool { return p.Table == name })
		if tables(name) == nil && !isReported {
			return api.Review{}, fmt.Errorf("table %s: %w", name, dict.ErrNoTable)
		}
		if len(site.instances) > 0 && !site.Checks(name) && !isReported {
			review.Notices = append(review.Notices, "table "+name+" was not checked, because it has no known role in this relay's Postfix")
		}
	}
	if len(site.instances) == 0 && site.noConfig == nil {
		review.Notices = append(review.Notices, "the tables were not checked, because no Postfix instance on this host uses a raft table")
	}
	if len(names) == 0 && s.caller.hasAllRights() {
		review.Problems = append(s.service.settingsProblems(), review.Problems...)
	}
	return review, nil
}

// settingsProblems returns the faults that would keep the agent from starting again.
func (s *Service) settingsProblems() api.Problems {
	if s.checkSettings == nil {
		return nil
	}
	var problems api.Problems
	for _, err := range s.checkSettings() {
		problems = append(problems, api.Problem{
			Kind:    api.InvalidConfig,
			Message: "the agent would not start with its current settings: " + err.Error(),
			Hint:    `correct postraft.cf, and verify it with "postraft agent --check-config"`,
		})
	}
	return problems
}

// notices returns what a report could not cover. noConfig may be nil.
func (s *Session) notices(report check.Report, noConfig error) []string {
	var notices []string
	if noConfig != nil {
		notice := "could not check for problems, because this node cannot read a Postfix configuration"
		if !s.caller.isRestricted() {
			notice += ": " + noConfig.Error()
		}
		notices = append(notices, notice)
	}
	if report.Undecided > 0 {
		notice := fmt.Sprintf("could not check %d of the aliases, because they depend on a table that cannot be read", report.Undecided)
		if report.Why != "" {
			notice += ": " + report.Why
		}
		notices = append(notices, notice)
	}
	return notices
}

// An openedSite is the Postfix instances of this host that use raft tables, as one caller sees them.
type openedSite struct {
	*check.Site
	instances []check.Instance
	noConfig  error // why the configuration of some or all instances is not known

	opened []*postfix.Instance
}

// openSite returns the site, whose lookups in other tables end with ctx. The caller must close it.
func (s *Session) openSite(ctx context.Context) *openedSite {
	site := &openedSite{}
	site.opened, site.noConfig = s.service.openRaftUsers(ctx)
	for _, instance := range site.opened {
		site.instances = append(site.instances, check.Instance{
			Tracer:    s.newTracer(ctx, instance),
			RaftTable: func(table string) string { return s.service.raftTableBehind(instance, table) },
			Mentions:  func() map[string]string { return mentionsOf(instance) },
			Batch: func(work func()) {
				instance.Trim()
				instance.Batch(ctx, work)
			},
		})
	}

	var sees func(table, key string) bool
	if s.caller.isRestricted() {
		sees = func(table, key string) bool { return s.canSeeKey(table, []byte(key)) }
	}
	site.Site = check.NewSite(site.instances, sees)
	return site
}

func (o *openedSite) close() {
	for _, instance := range o.opened {
		instance.Close()
	}
}

// openRaftUsers calls postfix.Host.OpenRaftUsers, unless that has just failed.
func (s *Service) openRaftUsers(ctx context.Context) ([]*postfix.Instance, error) {
	if err := s.configFailure.recent(); err != nil {
		return nil, err
	}
	limited, cancel := context.WithTimeout(ctx, withinDeadline(ctx, configTimeout))
	defer cancel()

	start := time.Now()
	instances, err := s.postfix.OpenRaftUsers(limited, slices.Collect(maps.Keys(s.mirrors())))
	if err != nil && len(instances) == 0 && ctx.Err() == nil {
		s.configFailure.record(err, min(time.Since(start)*failurePauseFactor, maxFailurePause))
	}
	return instances, err
}

// raftTableBehind returns the raft table whose content Postfix gets, or is meant to get, from a table in main.cf.
func (s *Service) raftTableBehind(instance *postfix.Instance, table string) string {
	bare := dict.TrimProxy(table)
	name, isRaft := strings.CutPrefix(bare, dict.RaftType+":")
	if isRaft {
		return name
	}
	// A mirror lags behind its table, so reading the file would miss a recipient that has just been added.
	mirrored, isMirror := s.mirrors()[bare]
	if isMirror {
		return mirrored
	}
	return instance.RaftTable(table)
}

// mentionsOf returns the first parameter that names each raft table.
func mentionsOf(instance *postfix.Instance) map[string]string {
	mentions := map[string]string{}
	for table, uses := range instance.RaftTableUses() {
		var parameters []string
		for _, use := range uses {
			// A daemon creates its cache when it needs one.
			if !strings.Contains(use.Parameter, "_cache_") && use.Parameter != "address_verify_map" {
				parameters = append(parameters, use.Parameter)
			}
		}
		if len(parameters) > 0 {
			mentions[table] = slices.Min(parameters)
		}
	}
	return mentions
}

// A recentFailure remembers an error for a while. It is safe for concurrent use.
type recentFailure struct {
	mu    sync.Mutex // guards err and until
	err   error
	until time.Time
}

func (f *recentFailure) record(err error, duration time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.err = err
	f.until = time.Now().Add(duration)
}

func (f *recentFailure) clear() {
	f.record(nil, 0)
}

// recent returns the error, or nil once its time has passed.
func (f *recentFailure) recent() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Now().After(f.until) {
		return nil
	}
	return f.err
}
