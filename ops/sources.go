package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/source"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables"
)

// Sources keeps tables equal to SQL and LDAP servers, to other clusters and to what commands print. Only the leader reads them.
// The methods may be called from any goroutine.
type Sources struct {
	List     []SourceTable
	Logger   *slog.Logger
	Warnings *Warnings

	ConfigDir    string        // of the Postfix instance whose postmap is asked; empty means the default
	CompareEvery time.Duration // interval between comparisons of the nodes' settings; 0 means 10 s

	mu            sync.Mutex        // guards the fields below
	states        []SourceState     // one for each table while this node leads, else nil
	leaders       []SourceState     // states of the leader, as it has told them last
	otherSettings map[string]string // result of settings on other nodes, by name of the node
	losses        []loss            // of this node's readings, oldest first
	stuck         []*reading        // readings that did not end when they were stopped
}

// A SourceTable is a table and the source that it follows.
type SourceTable struct {
	Table, Type string // Type is used if the table does not exist yet; empty means hash
	Source      source.Source
	Setting     string // text of Source in postraft.cf, with the arguments of a command; nodes compare it
	Every       time.Duration
}

// SourceState is what the leader knows of a source.
type SourceState struct {
	Table   string    `json:"table"`
	Source  string    `json:"source"`
	Every   string    `json:"every"`
	Since   time.Time `json:"since"`          // start of the leadership
	Read    time.Time `json:"read,omitzero"`  // start of the last successful reading; zero if this leader has had none
	Entries int       `json:"entries"`        // number of entries in that reading
	Error   string    `json:"error,omitzero"` // why later readings failed; empty if none did
}

// minReadTime is how long a reading and its import may take. A source with a longer interval may take as long as that.
const minReadTime = 2 * time.Minute

// Lead reads all sources again and again until ctx ends with the leadership.
func (s *Sources) Lead(ctx context.Context, n tables.Node) {
	s.setStates(s.newStates())
	defer func() {
		s.setStates(nil)
		for i := range s.List {
			s.setNotices(&s.List[i], nil)
		}
	}()
	if n.WaitReady(ctx) != nil {
		return
	}
	var following sync.WaitGroup
	for i := range s.List {
		following.Go(func() { s.follow(ctx, n, i) })
	}
	following.Wait()
	<-ctx.Done() // also without sources, so that compareSettings sees that this node leads
}

// newStates returns the state of each source at the start of a leadership.
func (s *Sources) newStates() []SourceState {
	states, now := []SourceState{}, time.Now()
	for _, t := range s.List {
		if t.Source.IsRemote() {
			t.Every = time.Second // the other cluster sends a step at least so often
		}
		states = append(states, SourceState{Table: t.Table, Source: t.Source.String(), Every: dict.FormatDuration(t.Every), Since: now})
	}
	return states
}

func (s *Sources) setStates(states []SourceState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.states = states
}

// States returns the state of each source. It returns nil if this node does not lead.
func (s *Sources) States() []SourceState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.states)
}

// follow reads the source of List[i] again and again, and imports it.
func (s *Sources) follow(ctx context.Context, n tables.Node, i int) {
	t := &s.List[i]
	task := fmt.Sprintf("source: table %s does not follow %s", t.Table, t.Source)
	defer s.Warnings.Set(task, nil) // from now on, the next leader reports failures
	report := func(began time.Time, r tables.ImportResult, err error) {
		s.Warnings.Set(task, err)
		s.mu.Lock()
		defer s.mu.Unlock()
		if state := &s.states[i]; err != nil {
			state.Error = err.Error()
		} else {
			state.Error, state.Read, state.Entries = "", began, r.Added+r.Changed+r.Unchanged
		}
	}
	if t.Source.IsRemote() {
		(&remoteCopier{sources: s, node: n, table: t}).run(ctx, report)
		return
	}
	for ctx.Err() == nil {
		began := time.Now()
		r, err := s.Sync(ctx, n, t.Table, tables.ImportOptions{}, new(atomic.Int64))
		if ctx.Err() != nil {
			return
		}
		report(began, r, err)
		select {
		case <-time.After(time.Until(began.Add(t.Every))):
		case <-ctx.Done():
		}
	}
}

func (s *Sources) find(table string) *SourceTable {
	i := slices.IndexFunc(s.List, func(t SourceTable) bool { return t.Table == table })
	if i < 0 {
		return nil
	}
	return &s.List[i]
}

// CheckWrite returns an error if the table follows a source, of this node's List or of the leader's, which would undo a change or
// an import. With force it allows both.
func (s *Sources) CheckWrite(table string, force bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := slices.Concat(s.newStates(), s.leaders)
	i := slices.IndexFunc(all, func(t SourceState) bool { return t.Table == table })
	if i < 0 || force {
		return nil
	}
	return Errorf(Refused, "table %s follows %s, which would undo the change within %s", table, all[i].Source, all[i].Every).
		Advise("change it there, or use --force")
}

// maxReadings is how often Sync reads a source again because the table was changed meanwhile.
const maxReadings = 3

// Sync reads the source of a table and makes the table equal to it. It works on every node. While it reads, it adds the number
// of new rows to rows.
//
// A reading never undoes a change that was made after the reading began, such as a newer reading on another node: Sync then
// reads again.
func (s *Sources) Sync(ctx context.Context, n tables.Node, table string, opts tables.ImportOptions,
	rows *atomic.Int64) (r tables.ImportResult, err error) {
	t := s.find(table)
	if t == nil {
		return r, Errorf(NotFound, "the postraft.cf of this node names no source of table %s", table).
			Advise("see: postraft source list")
	}
	for range maxReadings {
		if r, err = s.syncOnce(ctx, n, t, opts, rows); !errors.Is(err, tables.ErrChanged) {
			return r, err
		}
	}
	return r, Errorf(Retry, "somebody else changed the table during each of %d readings", maxReadings).
		Advise("see who: postraft history %s", table)
}

// syncOnce reads the source once. The error is tables.ErrChanged if somebody else has changed the table meanwhile.
func (s *Sources) syncOnce(ctx context.Context, n tables.Node, t *SourceTable, opts tables.ImportOptions,
	rows *atomic.Int64) (r tables.ImportResult, err error) {
	limit := max(minReadTime, t.Every)
	ctx, cancel := context.WithTimeoutCause(ctx, limit, Errorf(Retry, "it takes longer than %v", limit).
		Advise("a longer source_interval gives it more time"))
	defer cancel()
	if t.Source.IsRemote() {
		f := &remoteCopier{sources: s, node: n, table: t}
		err = f.connect(ctx, opts, func(first tables.ImportResult, _ time.Duration) bool {
			r = first
			return false
		})
		return r, err
	}
	before, err := n.State()
	if err != nil {
		return r, err
	}
	// This node may not have the last changes yet. Then the table has another version when it is imported, and is read again.
	version := uint64(0)
	if old, exists := before.Table(t.Table); exists {
		version = old.Version
	}
	opts.Type, opts.Way, opts.IfVersion = n.TypeOf(t.Table, t.Type), fsm.WayServer, &version
	content, err := s.read(ctx, t, opts.Type, rows)
	if err != nil {
		return r, SourceError(err)
	}
	s.setNotices(t, content.Notices)
	opts.MayBeEmpty, opts.UTF8 = !content.IsBlank(), true // a source folds its keys as Unicode
	if !opts.NewVersion {                                 // Import would write to the raft log even if nothing differs
		opts.Digest = packed.DigestOf(content.All()).String()
		now, exists := n.FSM().State().Table(t.Table)
		if exists && now.Digest().String() == opts.Digest && now.Settings.ExpireAfter == 0 && !now.Settings.NoUTF8 {
			r = tables.ImportResult{Table: t.Table, Unchanged: now.Len(), Version: now.Version, Was: now.Version, DryRun: opts.DryRun}
			return r, nil
		}
	}
	r, err = n.Import(ctx, t.Table, opts, content.All())
	logImport(s.Logger, t.Table, opts, r, err)
	if err == nil && !opts.DryRun && !opts.Force {
		s.warnOfLoss(r)
	}
	return r, syncError(t.Table, version, r, err)
}

// syncError returns the error of a reading whose import has returned r and err. The table had version before the reading.
func syncError(table string, version uint64, r tables.ImportResult, err error) error {
	switch {
	case errors.Is(err, fsm.ErrTooMuch):
		err = Errorf(BadData, "%v", err).Advise("nothing was changed; if the source is right: postraft source sync %s --force", table)
	case err == nil && r.Version != r.Was && r.Was != version: // the import replaced a new table, see ImportOptions.IfVersion
		err = tables.ErrChanged
	}
	return err
}

// SourceError says what an error of package source means for an operator.
func SourceError(err error) error {
	var known *Error
	switch {
	case errors.As(err, &known):
		return known
	case errors.Is(err, source.ErrConfig):
		return Errorf(Config, "%v", err)
	case errors.Is(err, source.ErrData), errors.Is(err, dict.ErrBadSource):
		return Errorf(BadData, "%v", err)
	}
	return Errorf(Retry, "%v", err)
}

// AskLeader returns the leader's States. It tells the leader what the List of this node has.
func (s *Sources) AskLeader(ctx context.Context, n tables.Node) (states []SourceState, err error) {
	answer, err := n.AskLeader(ctx, []byte(s.settings()))
	if err == nil {
		err = json.Unmarshal(answer, &states)
	}
	return states, err
}

// settings returns a text with the List. All voters should have the same.
func (s *Sources) settings() string {
	var list []string
	for _, t := range s.List {
		list = append(list, t.Table+"="+t.Setting)
	}
	slices.Sort(list)
	return fmt.Sprintf("%q", list)
}

// Answer answers AskLeader on the leader. It is the cluster.Answerer for cluster.TopicLeader.
func (s *Sources) Answer(_ *cluster.Node, from string, settings []byte) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.otherSettings == nil {
		s.otherSettings = map[string]string{}
	}
	s.otherSettings[from] = string(settings)
	answer, _ := json.Marshal(s.states) // cannot fail
	return answer
}

// Run sends the settings of this node to the leader again and again, until ctx ends. The leader warns of voters with other
// settings: when one of them becomes the leader, the tables would follow other sources.
func (s *Sources) Run(ctx context.Context, n tables.Node) {
	every(ctx, cmp.Or(s.CompareEvery, 10*time.Second), func() {
		if states, err := s.AskLeader(ctx, n); err == nil { // after an error, the next call tries again
			s.mu.Lock()
			s.leaders = states
			s.mu.Unlock()
		}
		s.compareSettings(n.Status().Voters)
		s.forgetLosses()
	})
}

// compareSettings sets a warning for each voter whose settings differ from those of this node, if this node leads.
func (s *Sources) compareSettings(voters []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, settings := range s.otherSettings {
		var err error
		if s.states != nil && settings != s.settings() && slices.Contains(voters, name) {
			err = Errorf(Config, "tables would follow those when it leads").Advise("give all voters the same lines")
		}
		s.Warnings.Set("source: the postraft.cf of "+name+" names other sources than the leader's", err)
		if err == nil {
			delete(s.otherSettings, name)
		}
	}
}

// A syncLine is one line of the reply of syncSource. The last line has a result or an error.
type syncLine struct {
	Rows   int64                `json:"rows,omitempty"` // read so far
	Result *tables.ImportResult `json:"result,omitempty"`
	Error  *Error               `json:"error,omitempty"`
}

// syncSource makes a table equal to its source, and reports the progress to the client.
func (s *Server) syncSource(c *call) (any, error) {
	ctx, cancel := context.WithCancelCause(c.Context())
	defer cancel(nil)
	defer context.AfterFunc(s.running, func() { cancel(Errorf(Retry, "the agent is stopping")) })()
	var rows atomic.Int64
	opts := c.importOptions()
	opts.NewVersion = true // so that older readings, which may still go on at other nodes, do not undo this one
	last := make(chan syncLine)
	go func() { // the loop below receives the last line
		result, err := s.Sources.Sync(ctx, s.Node, c.table, opts, &rows)
		if err != nil {
			last <- syncLine{Error: Classify(err)}
		} else {
			last <- syncLine{Result: &result}
		}
	}()
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	out := json.NewEncoder(c.w)
	for {
		select {
		case <-tick.C:
			out.Encode(syncLine{Rows: rows.Load()}) // an error means that the client has disconnected, which ends ctx
			http.NewResponseController(c.w).Flush()
		case line := <-last:
			out.Encode(line)
			return written{}, nil
		}
	}
}
