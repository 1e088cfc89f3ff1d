package proxy

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"postraft/proxy/internal/wire"
	"postraft/proxy/proxystats"
)

// latencyBounds are the upper bounds of the buckets of a Latency.
var latencyBounds = [...]time.Duration{
	5 * time.Microsecond, 10 * time.Microsecond, 50 * time.Microsecond, 100 * time.Microsecond, 250 * time.Microsecond,
	time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond, 10 * time.Millisecond, 25 * time.Millisecond,
	100 * time.Millisecond, 500 * time.Millisecond, 2500 * time.Millisecond, 5 * time.Second,
}

const (
	maxCountedServices = 64   // all further ones are counted as otherServices
	maxCountedTables   = 1024 // for each service; all further ones are counted without a name

	otherServices = "other"
)

type counters struct {
	mu        sync.Mutex
	services  map[string]*serviceCounters // guarded by mu
	instances map[string]*atomic.Uint64   // guarded by mu; see Server.LookupsByInstance

	lookup, write latencyCounters
}

type serviceCounters struct {
	open                                      atomic.Int64
	connections, malformed, passed, notPassed atomic.Uint64

	mu     sync.Mutex
	tables map[string]*tableCounters // guarded by mu
}

// tableCounters has a counter for each operation from wire.Lookup on and each status.
type tableCounters struct {
	results [wire.Sequence - wire.Lookup + 1][wire.Config + 1]atomic.Uint64
	denied  atomic.Uint64
	asked   atomic.Int64 // Unix time in nanoseconds of the last request that was not denied; 0 if there was none
}

type latencyCounters struct {
	counts [len(latencyBounds) + 1]atomic.Uint64
	sum    atomic.Int64
}

// connected counts a new connection. It returns the counters of the service.
func (c *counters) connected(service string) *serviceCounters {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.services[service]
	if s == nil && len(c.services) >= maxCountedServices {
		service = otherServices
		s = c.services[service]
	}
	if s == nil {
		s = &serviceCounters{tables: map[string]*tableCounters{}}
		c.services[service] = s
	}
	s.open.Add(1)
	s.connections.Add(1)
	return s
}

// lookupsOf returns the counter for the lookups of a Postfix instance. Their number needs no limit, because only root can add an instance.
func (c *counters) lookupsOf(instance string) *atomic.Uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.instances[instance] == nil {
		c.instances[instance] = &atomic.Uint64{}
	}
	return c.instances[instance]
}

// table returns the counters of a table. The number of names is limited, because clients choose them.
func (s *serviceCounters) table(name string) *tableCounters {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tables[name] == nil && len(s.tables) >= maxCountedTables {
		name = ""
	}
	if s.tables[name] == nil {
		s.tables[name] = &tableCounters{}
	}
	return s.tables[name]
}

// A batch counts the requests that a connection has received with one read. They share one measurement of their latency, because reading
// the clock takes a good part of the time of a lookup.
type batch struct {
	arrived         time.Time
	lookups, writes int // answered since the last call of observe

	instanceLookups *atomic.Uint64 // see Server.LookupsByInstance
}

// count counts a lookup for its Postfix instance. It also counts any request by its status, if a table on this node has answered it.
func (b *batch) count(r *request, status wire.Status) {
	if r.Op == wire.Lookup {
		b.instanceLookups.Add(1)
	}
	if !r.table.isLocal() || status == wire.Deny {
		return
	}
	r.table.counters.asked.Store(r.arrived.UnixNano())
	if r.Op == wire.Open {
		return
	}
	r.table.counters.results[r.Op-wire.Lookup][status].Add(1)
	switch r.Op {
	case wire.Lookup:
		b.lookups++
	case wire.Update, wire.Delete:
		b.writes++
	}
}

// observe records the latency of the requests that were answered since the previous call.
func (b *batch) observe(c *counters) {
	if b.lookups == 0 && b.writes == 0 {
		return
	}
	took := time.Since(b.arrived)
	c.lookup.observe(took, b.lookups)
	c.write.observe(took, b.writes)
	b.lookups = 0
	b.writes = 0
}

func (l *latencyCounters) observe(took time.Duration, n int) {
	if n == 0 {
		return
	}
	bucket, _ := slices.BinarySearch(latencyBounds[:], took)
	l.counts[bucket].Add(uint64(n))
	l.sum.Add(int64(n) * int64(took))
}

func (l *latencyCounters) load() proxystats.Latency {
	sum := proxystats.Latency{Buckets: map[float64]uint64{}, Sum: time.Duration(l.sum.Load())}
	for i := range l.counts {
		sum.Count += l.counts[i].Load()
		if i < len(latencyBounds) {
			sum.Buckets[latencyBounds[i].Seconds()] = sum.Count
		}
	}
	return sum
}

// Counts returns the statistics since the start of the server.
func (s *Server) Counts() proxystats.Counts {
	c := &s.counters
	c.mu.Lock()
	services := maps.Clone(c.services)
	c.mu.Unlock()
	all := proxystats.Counts{Lookup: c.lookup.load(), Write: c.write.load(), Denials: s.denials.list()}
	if s.cfg.Caches != nil {
		all.Caches = s.cfg.Caches.Counts()
	}
	for _, name := range slices.Sorted(maps.Keys(services)) {
		all.Services = append(all.Services, services[name].load(name))
	}
	return all
}

// LookupsByInstance returns the number of lookups since the start of the server, in tables of all types, by Service.Instance.
func (s *Server) LookupsByInstance() map[string]uint64 {
	c := &s.counters
	c.mu.Lock()
	defer c.mu.Unlock()
	lookups := map[string]uint64{}
	for instance, count := range c.instances {
		lookups[instance] = count.Load()
	}
	return lookups
}

func (s *serviceCounters) load(name string) proxystats.ServiceCounts {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts := proxystats.ServiceCounts{
		Name: name, Open: int(s.open.Load()), Connections: s.connections.Load(),
		Malformed: s.malformed.Load(), Passed: s.passed.Load(), NotPassed: s.notPassed.Load(),
	}
	for table, t := range s.tables {
		c := proxystats.TableCounts{Name: table, Denied: t.denied.Load(), Lookups: t.resultsOf(wire.Lookup),
			Updates: t.resultsOf(wire.Update), Deletes: t.resultsOf(wire.Delete), Sequences: t.resultsOf(wire.Sequence)}
		if asked := t.asked.Load(); asked != 0 {
			c.Asked = time.Unix(0, asked)
		}
		counts.Tables = append(counts.Tables, c)
	}
	slices.SortFunc(counts.Tables, func(a, b proxystats.TableCounts) int { return cmp.Compare(a.Name, b.Name) })
	return counts
}

func (t *tableCounters) resultsOf(op wire.Op) proxystats.Results {
	n := &t.results[op-wire.Lookup]
	return proxystats.Results{OK: n[wire.OK].Load(), NoKey: n[wire.NoKey].Load(), Retry: n[wire.Retry].Load(),
		Config: n[wire.Config].Load()}
}
