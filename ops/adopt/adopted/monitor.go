package adopted

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"postraft/cluster/board"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/host/task"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/cfedit"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/source/dbsettings"
)

// Config is the configuration of a Monitor. All fields are required.
type Config struct {
	Store   adoptedfile.Store
	RunDir  string // of the agent, as an absolute path
	Postfix *mta.Host
	Board   *board.Board
	Logger  *slog.Logger

	// Table returns a table, or nil if it is missing or the node is still catching up.
	Table func(name string) *fsm.Table

	// Settings returns the agent's present settings.
	Settings func() Settings

	// Peers returns the Postfix instances of the other nodes. One may stand for several with equal settings.
	Peers func() []*site.Member

	// FailedEdits is dbsettings.Watcher.Failures.
	FailedEdits func() []dbsettings.Failure

	// Unwatched returns the raft tables that had a watched file on a node that has been removed, or migrated back.
	Unwatched func() []string

	// Usage returns what all relays do with the tables.
	Usage func(ctx context.Context) catalog.Usage
}

// Settings are those of the agent that matter to a migration.
type Settings struct {
	ConfigDir string            // the setting postfix_config; may be empty
	Mirrors   map[string]string // see migration.Record
	Aliases   map[string]string
	Watched   []string // the raft tables that have a watch_file
	MaxChange float64  // the setting watch_max_change, in percent; 0 means no limit

	// Manages reports whether the agent itself imports or writes a file, whose edits then need no warning.
	Manages func(file api.AdoptedFile) bool
}

// A Monitor compares the Postfix instances and the original files of this host with their migration, and with the other relays. It posts
// the differences on the board, because an operator rarely looks at the one relay that is affected. It is safe for concurrent use.
type Monitor struct {
	config    Config
	published atomic.Pointer[map[string]string] // see PublishedFile; nil until the first check

	watchedFiles watchedFiles
	edits        *editQueue
	cluster      Cluster // is set once, by Attach

	mu        sync.Mutex // guards the fields below, and is held for a whole check
	originals *adoptedfile.Tracker
	migrated  []string        // the configuration directories of the migrated instances, sorted
	differed  map[string]bool // the directories of those that differed in the previous check
	peers     *peerComparer
	routes    map[string]*routeCache // by directory
	posted    []finding
	isFailing bool // the previous Check has failed, so a further failure is not logged

	bounceChecks map[string]bounceCheck // by table
}

// An instance is a Postfix instance that this agent has a record for.
type instance struct {
	dir    string
	record *migration.Record
	live   migration.Live
	setup  mta.Setup
}

// Open returns a Monitor that knows what earlier runs have stored.
func Open(config Config) *Monitor {
	originals, err := adoptedfile.OpenTracker(config.Store, config.Table)
	if err != nil {
		config.Logger.Warn("cannot read the list of adopted files; earlier edits of them will go unnoticed", "err", err)
	}
	m := &Monitor{
		config:    config,
		originals: originals,
		migrated:  config.Store.Instances(),
		peers:     newPeerComparer(config.Table),
		routes:    map[string]*routeCache{},

		edits:        newEditQueue(),
		bounceChecks: map[string]bounceCheck{},
		watchedFiles: watchedFiles{byTable: map[string]WatchedFile{}},
	}
	if len(originals.Files) > 0 {
		m.updateQueueLocked(config.Settings()) // A file may have changed while the agent was down.
	}
	return m
}

// Record makes the given entries of each file its base, and then does a Check. For each file that the agent cannot see, it returns the
// reason under the name of the table.
func (m *Monitor) Record(ctx context.Context, files []api.AdoptedFile) (map[string]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.config.Postfix.Renew(ctx); err != nil {
		return nil, err
	}
	failures := map[string]string{}
	var tables []string
	for _, file := range files {
		if err := m.originals.Track(file); err != nil {
			failures[file.Table] = err.Error()
		}
		m.edits.forget(file.Table)
		tables = append(tables, file.Table)
	}
	if err := m.checkLocked(ctx); err != nil {
		return failures, err
	}
	return failures, m.originals.SaveAndTidy(tables...)
}

// Digest returns the digest of the base of a table's original file, or "" if it was not adopted from that file.
func (m *Monitor) Digest(table, path string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	f := m.originals.Files[table]
	if f == nil || !adoptedfile.IsWatchedAs(f.AdoptedFile, path) {
		return ""
	}
	return f.Digest
}

// Check compares everything once. Unless a file has changed, that costs no more than reading the records.
func (m *Monitor) Check(ctx context.Context) {
	m.mu.Lock()
	defer m.mu.Unlock()
	err := m.checkLocked(ctx)
	if err != nil && !m.isFailing && ctx.Err() == nil {
		m.config.Logger.Warn("cannot store the state of the migration", "err", err)
	}
	m.isFailing = err != nil
}

// filesPerInterval is the number of original files for which CheckPeriodically waits one more interval.
const filesPerInterval = 50

// CheckPeriodically does a Check after each interval, until ctx ends. A Check examines every original file, so a host with hundreds of them
// waits longer. That delays only warnings: WatchOriginals notices the edits that are to be merged.
func (m *Monitor) CheckPeriodically(ctx context.Context, interval time.Duration) {
	intervalsToSkip := 0
	task.Every(ctx, interval, func() {
		if intervalsToSkip > 0 {
			intervalsToSkip--
			return
		}
		m.recheckBounces(ctx)
		m.Check(ctx)
		intervalsToSkip = m.countOriginals() / filesPerInterval
	})
}

func (m *Monitor) countOriginals() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.originals.Files)
}

// CheckOnce does a Check unless one has been completed.
func (m *Monitor) CheckOnce(ctx context.Context) {
	if m.published.Load() == nil {
		m.Check(ctx)
	}
}

// checkLocked finds the migrated instances, decides which original files to track, and posts what differs in either. A failure to store
// its state does not keep it from posting.
func (m *Monitor) checkLocked(ctx context.Context) error {
	settings := m.config.Settings()
	instances, migrated := m.readInstancesLocked(ctx, settings)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	var saveErr error
	if !slices.Equal(migrated, m.migrated) {
		m.migrated = migrated
		saveErr = m.config.Store.SaveInstances(migrated)
	}

	dirByTable := m.dirsByTableLocked(instances)
	m.discoverOriginalsLocked(instances)
	m.retireOriginalsLocked(instances, dirByTable)
	m.updateQueueLocked(settings)
	m.originals.NotePermissions()
	trackErr := m.originals.Save()
	findings := slices.Concat(m.compareLocked(instances, settings), m.serverFileFindings(dirByTable))
	findings = slices.Concat(findings, m.compareWithPeersLocked(ctx, settings), m.otherReaderFindingsLocked(ctx, dirByTable, settings))
	findings = append(findings, m.differingFileFindings(settings.Watched)...)
	for _, in := range instances {
		findings = append(findings, unreadableMirrorFindings(in)...)
		findings = append(findings, retypedMirrorFindings(in, m.adoptCommand(in.dir, "--repair", "--keep", "--yes"))...)
	}
	findings = append(findings, m.editFindingsLocked(ctx)...)
	return errors.Join(saveErr, trackErr, m.postLocked(findings), m.postPublished(instances), m.postTrailsLocked())
}

// readInstancesLocked returns the instances of this agent, and the directories of those that are migrated.
//
// A stored record may not say whether it still applies, and a template may remove every trace of its migration at once. So such an instance
// stays migrated once the agent has seen that it is.
func (m *Monitor) readInstancesLocked(ctx context.Context, settings Settings) (instances []instance, migrated []string) {
	dirs := slices.Concat(m.migrated, m.config.Postfix.Directories(ctx))
	slices.Sort(dirs)
	for _, dir := range slices.Compact(dirs) {
		in, err := m.readInstanceLocked(ctx, dir, settings)
		if errors.Is(err, errNotAdopted) {
			continue
		}
		// An instance that cannot be read keeps its state. "postraft check" reports the error.
		isMigrated := slices.Contains(m.migrated, dir)
		if err == nil {
			instances = append(instances, in)
			staysMigrated := isMigrated && in.record.State == migration.Unknown
			isMigrated = staysMigrated || in.live.IsMigrated(in.record)
		}
		if isMigrated {
			migrated = append(migrated, dir)
		}
	}
	return instances, migrated
}

var errNotAdopted = errors.New("the instance was not migrated to this agent")

func (m *Monitor) readInstanceLocked(ctx context.Context, dir string, settings Settings) (instance, error) {
	record, err := migration.ReadRecord(dir)
	if err != nil {
		return instance{}, err
	}
	isEmpty := record.State == migration.Unknown && len(record.Replacements) == 0
	isLost := slices.Contains(m.migrated, dir) && hasLostRecord(dir)
	if isEmpty && !isLost || m.isOfOtherAgent(record) {
		return instance{}, errNotAdopted
	}
	opened, err := m.config.Postfix.LastGoodIn(ctx, dir)
	if err != nil {
		return instance{}, err
	}
	defer opened.Close()
	if !opened.Config.HasMasterCF() {
		return instance{}, errors.New("master.cf is missing")
	}
	live := migration.Live{
		Parameter:        opened.Config.Value,
		Master:           cfedit.ParseMaster([]byte(opened.Snapshot.MasterCF)),
		Main:             opened.Snapshot.Main,
		Mirrors:          settings.Mirrors,
		Aliases:          settings.Aliases,
		DataDir:          string(m.config.Store),
		UsesAgentSockets: opened.Config.UsesOwnSockets(),
	}
	setup := opened.Setup
	setup.Mirrors = settings.Mirrors
	return instance{dir: dir, record: record, live: live, setup: setup}, nil
}

// isOfOtherAgent reports whether an instance was migrated to another agent on this host.
func (m *Monitor) isOfOtherAgent(record *migration.Record) bool {
	return record.Agent.RunDir != "" && !fsutil.IsSameFile(record.Agent.RunDir, m.config.RunDir)
}

// replacementsLocked returns the replacements that should be in effect in an instance. There are none unless it is migrated.
func (m *Monitor) replacementsLocked(in instance) []migration.Replacement {
	if !slices.Contains(m.migrated, in.dir) {
		return nil
	}
	return in.record.ActiveReplacements()
}

// dirsByTableLocked returns, for each raft table in use, the configuration directory of one instance that uses it.
func (m *Monitor) dirsByTableLocked(instances []instance) map[string]string {
	dirByTable := map[string]string{}
	for _, in := range instances {
		for _, raft := range in.record.Aliases {
			dirByTable[raft] = in.dir
		}
		for _, raft := range in.record.Fallbacks {
			dirByTable[raft] = in.dir
		}
		for _, replacement := range m.replacementsLocked(in) {
			dirByTable[replacement.RaftTable] = in.dir
		}
	}
	return dirByTable
}

// discoverOriginalsLocked starts tracking the original files that only the records know, and tells the tracker the type of each file.
func (m *Monitor) discoverOriginalsLocked(instances []instance) {
	for _, in := range instances {
		for _, replacement := range m.replacementsLocked(in) {
			original := in.live.OriginalOf(replacement)
			m.originals.Discover(replacement.RaftTable, original)
			m.originals.SetOriginal(replacement.RaftTable, original)
			if in.live.HasLostVariable(replacement) {
				m.originals.SetUnnamedOriginal(replacement.RaftTable)
			}
		}
		for table, raftTable := range in.record.Aliases {
			if original, err := dict.ParseName(table); err == nil {
				m.originals.SetOriginal(raftTable, original)
			}
		}
	}
}

// retireOriginalsLocked ends the warnings about files that Postfix reads again on purpose. That a table is not in dirByTable does not
// prove that, because a migration by hand may leave no record. A record must also name the table, or say that it was migrated back.
func (m *Monitor) retireOriginalsLocked(instances []instance, dirByTable map[string]string) {
	isReverted := slices.ContainsFunc(instances, func(in instance) bool { return in.record.State == migration.Reverted })
	isRecorded := map[string]bool{}
	for _, in := range instances {
		for _, replacement := range in.record.Replacements {
			isRecorded[replacement.RaftTable] = true
		}
		for raft := range in.record.WatchedFiles {
			isRecorded[raft] = true
		}
	}
	for raft, f := range m.originals.Files {
		switch {
		case dirByTable[raft] != "":
			f.IsRetired = false
		case isRecorded[raft], isReverted:
			f.IsRetired = true
		}
	}
}

// compareLocked returns a finding for each migrated instance that has differed in two checks in a row. A single check may fall between
// the edits of two files.
func (m *Monitor) compareLocked(instances []instance, settings Settings) []finding {
	var findings []finding
	differs := map[string]bool{}
	for _, in := range instances {
		if !slices.Contains(m.migrated, in.dir) {
			continue
		}
		if m.routes[in.dir] == nil {
			m.routes[in.dir] = &routeCache{}
		}
		differences := slices.Concat(
			compareOwnFiles(in),
			migration.Compare(in.record, in.live),
			comparePublished(in, settings.Watched),
			findUndeliverable(withPublishedAsMirrors(in), m.config.Table, m.routes[in.dir]))
		differs[in.dir] = len(differences) > 0
		if differs[in.dir] && m.differed[in.dir] {
			findings = append(findings, m.configurationFinding(in.dir, differences))
		}
	}
	m.differed = differs
	return findings
}

// compareWithPeersLocked returns a finding for each instance of this host, migrated or not, that lacks raft tables of the other relays.
func (m *Monitor) compareWithPeersLocked(ctx context.Context, settings Settings) []finding {
	peers := m.config.Peers()
	if len(peers) == 0 {
		return nil
	}
	// The host warns about the instances that cannot be read.
	instances, _, _ := m.config.Postfix.LastGood(ctx, mta.All, settings.Mirrors)
	var findings []finding
	for _, in := range instances {
		in.Close() // Only its Setup is needed.
		dir := in.Config.Dir()
		record, err := migration.ReadRecord(dir)
		if err != nil || m.isOfOtherAgent(record) || m.differed[dir] {
			continue // An instance that differs from its own record has a finding with a better repair.
		}
		isRevertedByHand := record.State == migration.Unknown && len(record.Replacements) > 0 && !slices.Contains(m.migrated, dir)
		if record.State == migration.Reverted || isRevertedByHand {
			continue
		}
		readOnPurpose := slices.AppendSeq(record.Excepted, maps.Values(record.WatchedFiles))
		if renamed := findRenamed(instance{record: record, setup: in.Setup}, readOnPurpose, peers); len(renamed) > 0 {
			findings = append(findings, m.renameFinding(dir, renamed[0]))
		} else if unshared := m.peers.compare(in.Setup, readOnPurpose, peers); len(unshared) > 0 {
			findings = append(findings, m.peerFinding(dir, unshared))
		}
	}
	return findings
}
