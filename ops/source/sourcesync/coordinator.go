package sourcesync

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"postraft/cluster"
	"postraft/cluster/board"
	"postraft/ops/host/task"
	"postraft/ops/service"
)

const (
	// stepInterval is how soon a node acts on a new leader or the outcome of a sync.
	stepInterval = 200 * time.Millisecond

	// observerInterval is how soon a node that only shows the sources of others notices that a server or a warning is gone.
	observerInterval = 2 * time.Second

	defaultCompareInterval = time.Second

	// troubleDelay is how long a reader may fail or be down before another one is sought. It covers a quick restart of the agent.
	troubleDelay = 3 * time.Second
)

// A Coordinator agrees with the other nodes on who reads each source, and runs this node's share.
type Coordinator struct {
	syncer  *Syncer
	service *service.Service
	node    *cluster.Node
	board   *board.Board

	site      atomic.Pointer[site]         // never nil
	published atomic.Pointer[staleList]    // never nil
	readers   atomic.Pointer[readerStates] // never nil
	forwarded forwardedSyncs
	edits     definitionEdits

	mu           sync.Mutex // serializes update, and guards the fields below
	records      siteReader
	staleStates  staleStates
	troubleSince map[string]time.Time // by table and reader; only on the leader
	shown        map[task.Failure]bool
	emptied      []string // as last announced

	receivedSightings map[postedSighting]bool // those of other nodes that the tracker has been given
}

// Join returns the Coordinator of the Syncer. From now on, the Syncer knows the sources of all nodes. The caller must call Run.
func (s *Syncer) Join(svc *service.Service, b *board.Board) *Coordinator {
	c := &Coordinator{
		syncer:  s,
		service: svc,
		node:    svc.Node().Node,
		board:   b,
		records: siteReader{board: b},
	}
	known := c.records.read()
	c.site.Store(known)
	c.staleStates = resumeStaleStates(known.stale[c.node.ID()])
	c.published.Store(&staleList{})
	c.readers.Store(&readerStates{})
	s.files.resume(known, c.node.ID())
	for table, source := range s.trackedSources() {
		source.setEmptied(known.sources[table].isEmptied()) // A restart does not bring the rows back.
	}
	c.update() // The first lookup must already find the tables of this node stale.
	s.coordinator.Store(c)
	return c
}

// Run synchronizes the sources that are assigned to this node, until ctx ends.
func (c *Coordinator) Run(ctx context.Context) {
	var asking sync.WaitGroup
	defer asking.Wait()
	asking.Go(func() { task.Every(ctx, c.syncer.config.CompareEvery, func() { c.askOthers(ctx) }) })
	defer c.forwarded.stop()

	var definitions task.Jobs[*trackedSource]
	defer definitions.Stop()
	var jobs task.Jobs[syncJob]
	defer jobs.Stop()
	var comparers task.Jobs[*databaseReader]
	defer comparers.Stop()
	for ctx.Err() == nil {
		changedCh := c.board.Changed()
		leaderChangedCh := c.node.LeaderChanged()
		definitions.Reconcile(ctx, c.syncer.trackedSources(), c.watchDefinition)
		c.update()
		jobs.Reconcile(ctx, c.syncJobs(), c.perform)
		comparers.Reconcile(ctx, c.databasesToCompare(), c.runComparer)
		select {
		case <-changedCh:
		case <-leaderChangedCh:
		case <-c.syncer.configuredCh:
		case <-time.After(c.pause()):
		case <-ctx.Done():
		}
	}
}

// pause returns how long Run waits for an event. Most nodes neither read nor assign a source, and learn all they need from the board.
func (c *Coordinator) pause() time.Duration {
	leaderID, isKnown := c.board.Leader()
	isFollower := isKnown && leaderID != c.node.ID()
	isImporter := len(c.syncer.trackedSources()) > 0 || !c.syncer.files.isEmpty()
	known := c.site.Load()
	hasNothingToAssign := isKnown && len(known.sources)+len(known.watchers)+len(known.registrations)+len(known.unposted) == 0
	if (isFollower || hasNothingToAssign) && !isImporter && len(c.syncer.StaleTables()) == 0 {
		return observerInterval
	}
	return stepInterval
}

// askOthers fetches what is not on the board. After a failure, the previous answers remain.
func (c *Coordinator) askOthers(ctx context.Context) {
	leaderID, isKnown := c.board.Leader()
	if !isKnown {
		return
	}
	if leaderID == c.node.ID() {
		c.askReaders(ctx)
	} else {
		// A follower does not ask regularly, and must not judge by old answers when it becomes the leader.
		c.readers.Store(&readerStates{})
	}
}

// update posts this node's record, and brings the site and the warnings up to date.
func (c *Coordinator) update() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.postLocked(c.records.read()); err != nil {
		c.syncer.config.Logger.Error("cannot publish the state of the sources", "err", err)
	}
}

// postLocked does the work of update, given what the board says so far.
func (c *Coordinator) postLocked(known *site) error {
	own := record{
		Sources:       map[string]sourceReport{},
		Assignments:   c.assignmentsLocked(known),
		Faults:        c.syncer.losses.faults(c.node.Name()),
		Files:         c.syncer.files.reports(func(table string) uint64 { return c.requestedIndex(known, table) }),
		Registrations: c.revisedRegistrations(known),
		Provenances:   maps.Clone(known.provenances),
		StaleTables:   c.staleStates.toPost(),
		Requests:      c.staleStates.requests(),
		Sightings:     c.syncer.ownSightings(),
	}
	for table, source := range c.syncer.trackedSources() {
		if own.Assignments[table].Reader != c.node.ID() {
			source.forgetSyncs()
			c.syncer.proposals.withdraw(table)
		}
		source.serveRequest(c.requestedIndex(known, table))
		report := source.report()
		report.HasOriginal = c.syncer.hasOriginal(table)
		own.Sources[table] = report
		own.Provenances[table] = c.syncer.lineages.newest(table, own.Provenances[table]).provenance
	}
	c.postponeHandBacks(own)
	if err := board.Post(c.board, subject, own); err != nil {
		return err
	}

	// The warnings, the registrations and the stale tables depend on the record that was just posted.
	known = c.records.read()
	c.site.Store(known)
	c.announceEmptiedLocked(known)
	c.showLocked(c.faults())
	c.updateStaleLocked(known)
	c.receiveSightingsLocked(known)
	registrations := c.revisedRegistrations(known)
	staleTables := c.staleStates.toPost()
	requests := c.staleStates.requests()
	if maps.Equal(registrations, own.Registrations) && maps.Equal(staleTables, own.StaleTables) && maps.Equal(requests, own.Requests) {
		return nil // This is the usual case, several times a second, so the same record is not encoded again.
	}

	own.Registrations = registrations
	own.StaleTables = staleTables
	own.Requests = requests
	if err := board.Post(c.board, subject, own); err != nil {
		return err
	}
	c.site.Store(c.records.read())
	return nil
}

// assignmentsLocked returns the assignments to post: the known ones, as revised by this node if it is the leader.
func (c *Coordinator) assignmentsLocked(known *site) map[string]assignment {
	leaderID, isKnown := c.board.Leader()
	isLeader := isKnown && leaderID == c.node.ID()
	assignments := map[string]assignment{}
	troubleSince := map[string]time.Time{}
	for table, shared := range known.sources {
		assignments[table] = shared.assignment
		if !isLeader {
			continue
		}

		current := c.troubleOf(shared)
		if current != noTrouble && shared.assignment.Trouble == noTrouble {
			key := table + " " + shared.assignment.Reader
			troubleSince[key] = cmp.Or(c.troubleSince[key], time.Now())
			if time.Since(troubleSince[key]) < troubleDelay {
				current = noTrouble
			}
		}
		assignments[table] = shared.reassign(current)
	}
	c.troubleSince = troubleSince
	return assignments
}

// troubleOf returns what is wrong with the reader of a source at this moment.
func (c *Coordinator) troubleOf(shared sharedSource) trouble {
	reader, _ := shared.reader()
	hasAnswered, wasAsked := c.readers.Load().answered[reader.ID]
	switch {
	case !wasAsked:
		return shared.assignment.Trouble
	case !hasAnswered:
		return readerDown
	case reader.cannotRead():
		return readerFailing
	case reader.Failure != nil && shared.assignment.Digest == "":
		return readerFailing // No sync has succeeded yet, so the definition of another node may be the right one.
	default:
		return noTrouble
	}
}
