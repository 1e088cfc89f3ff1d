// Package connection reports whether the Postfix instances of this host really use this agent.
//
// Postfix reaches the agent through a service in master.cf, normally "proxymap". For the first lookup, master(8) starts the front end (the
// program postraft_proxymap), which then attaches: it hands the socket of that service to the agent. An idle relay has no front end, so a
// missing one is no fault by itself. The Monitor therefore combines the configuration with what the agent has observed:
//
//	master.cf                    front end      state
//	leads to this agent          attached       connected
//	leads to this agent          none           configured
//	leads to this agent          not attached   disconnected, with a warning, if that lasts
//	cannot lead to this agent    attached       connected until the next reload, with a warning
//	cannot lead to this agent    not attached   disconnected, with a warning
//
// An instance that is stopped, or that another agent serves, gets no warning.
package connection

import (
	"context"
	"log/slog"
	"path"
	"slices"
	"sync"
	"time"

	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/host/task"
	"postraft/ops/relays/mta"
	"postraft/proxy/master"
)

const (
	checkInterval = 3 * time.Second

	// statusTimeout limits how long the status waits for the first reading of Postfix's configuration.
	statusTimeout = time.Second

	// attachTimeout is how long a running front end may take to notice a ready agent. One that cannot see the agent's socket without root
	// tries again only after ten seconds.
	attachTimeout = 15 * time.Second
)

// Config is the configuration of a Monitor. All fields are required.
type Config struct {
	Postfix *mta.Host
	Logger  *slog.Logger

	// Mirrors returns the raft table behind each local file that the agent keeps up to date, by its type:path.
	Mirrors func() map[string]string

	// Lookups is proxy.Server.LookupsByInstance.
	Lookups func() map[string]uint64

	// IsReady reports whether the agent accepts front ends. It does not while it catches up with its cluster.
	IsReady func() bool
}

// A Monitor observes the connections of the Postfix instances. It is safe for concurrent use.
type Monitor struct {
	config Config

	mu            sync.Mutex // guards the fields below
	frontEnds     []attachment
	detachedSince map[string]time.Time // by configuration directory; only while the agent is ready
	warnedSince   map[string]time.Time // likewise
}

// An attachment is a front end that has handed its socket to the agent.
type attachment struct {
	configDir string
	service   string
	link      context.Context // ends when the front end is gone
}

func (a attachment) hasEnded() bool {
	return a.link.Err() != nil
}

// New returns a Monitor that has seen no front end yet.
func New(config Config) *Monitor {
	return &Monitor{config: config, detachedSince: map[string]time.Time{}, warnedSince: map[string]time.Time{}}
}

// AddFrontEnd records a front end as attached until ctx ends.
func (m *Monitor) AddFrontEnd(ctx context.Context, frontEnd *master.FrontEnd) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.frontEnds = slices.DeleteFunc(m.frontEnds, attachment.hasEnded)
	for _, listener := range frontEnd.Listeners {
		// The socket has the name from master.cf, whereas the option -n can change the one that the front end reports.
		service := path.Base(listener.Addr().String())
		m.frontEnds = append(m.frontEnds, attachment{configDir: frontEnd.ConfigDir, service: service, link: ctx})
	}
}

// Run checks the instances regularly until ctx ends, so that a fault is timed and logged even if nobody asks for the status.
func (m *Monitor) Run(ctx context.Context) {
	task.Every(ctx, checkInterval, func() {
		for _, instance := range m.instances(ctx) {
			m.warn(m.observe(instance))
		}
	})
}

// AddTo adds the state of each instance to a status, and a warning for each one that needs a repair.
func (m *Monitor) AddTo(status *api.Status) {
	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	status.Postfix = []api.PostfixState{}
	for _, instance := range m.instances(ctx) {
		seen := m.observe(instance)
		status.Postfix = append(status.Postfix, seen.state())
		if warning, hasFault := m.warn(seen); hasFault {
			warning.Nodes = []string{status.Name}
			status.AddWarning(warning)
		}
	}
}

// instances returns each instance once, even if the settings and its front end have different names for its directory.
func (m *Monitor) instances(ctx context.Context) []*mta.Instance {
	all, _, _ := m.config.Postfix.LastGood(ctx, mta.All, m.config.Mirrors()) // The host warns about a fault of the files.
	var distinct []*mta.Instance
	for _, instance := range all {
		instance.Close() // The Monitor makes no lookups.
		isSame := func(other *mta.Instance) bool { return fsutil.IsSameFile(other.Config.Dir(), instance.Config.Dir()) }
		if !slices.ContainsFunc(distinct, isSame) {
			distinct = append(distinct, instance)
		}
	}
	return distinct
}

func (m *Monitor) observe(instance *mta.Instance) observation {
	dir := instance.Config.Dir()
	seen := observation{
		configDir:    dir,
		links:        m.config.Postfix.Links(instance),
		attached:     m.attachedServices(dir),
		mayBeRunning: sync.OnceValue(instance.MayBeRunning),
		readsMirrors: func() bool { return len(instance.RaftTableUses()) > 0 },
	}
	seen.misnamed, _ = instance.MisnamedRaftTable()
	for configDir, count := range m.config.Lookups() {
		isOnOwnSocket := configDir == ""
		if isOnOwnSocket && seen.usesOwnSocket() || fsutil.IsSameFile(configDir, dir) {
			seen.lookups += count
		}
	}
	for i, link := range seen.links {
		if !slices.Contains(seen.attached, link.Service) {
			seen.links[i] = instance.WithRunningProgram(link)
		}
	}
	seen.isOverdue = m.timeDetached(dir, seen.links) > attachTimeout
	return seen
}

func (m *Monitor) attachedServices(configDir string) []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var services []string
	for _, frontEnd := range m.frontEnds {
		if !frontEnd.hasEnded() && fsutil.IsSameFile(frontEnd.configDir, configDir) {
			services = append(services, frontEnd.service)
		}
	}
	return services
}

// timeDetached returns for how long an instance has been seen to run a front end that does not attach, although the agent is ready.
func (m *Monitor) timeDetached(configDir string, links []mta.Link) time.Duration {
	isDetached := slices.ContainsFunc(links, func(link mta.Link) bool { return link.IsDetached })
	shouldAttach := isDetached && m.config.IsReady()

	m.mu.Lock()
	defer m.mu.Unlock()
	if !shouldAttach {
		delete(m.detachedSince, configDir)
		return 0
	}
	if m.detachedSince[configDir].IsZero() {
		m.detachedSince[configDir] = time.Now()
	}
	return time.Since(m.detachedSince[configDir])
}

// warn returns the warning for an instance, with the time since which it has had one. It logs a new warning.
func (m *Monitor) warn(seen observation) (warning api.Warning, hasFault bool) {
	found, hasFault := seen.worstFault()
	m.mu.Lock()
	defer m.mu.Unlock()
	if !hasFault {
		delete(m.warnedSince, seen.configDir)
		return api.Warning{}, false
	}
	if m.warnedSince[seen.configDir].IsZero() {
		m.warnedSince[seen.configDir] = time.Now()
		m.config.Logger.Warn("the configuration of Postfix does not lead to this agent",
			"config_dir", seen.configDir, "reason", found.reason, "advice", found.advice)
	}
	return seen.warningFor(found, m.warnedSince[seen.configDir]), true
}
