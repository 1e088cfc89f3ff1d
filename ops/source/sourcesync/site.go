package sourcesync

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"postraft/cluster"
	"postraft/cluster/board"
	"postraft/ops/api"
	"postraft/proxy/copylag"
)

const subject board.Subject = "sources"

// A record is what one node posts on the board. It has no password, no query and no argument of a command.
type record struct {
	Sources     map[string]sourceReport `json:"sources,omitempty"`     // that the node defines, by table
	Assignments map[string]assignment   `json:"assignments,omitempty"` // the newest that the node knows, by table
	Faults      []fault                 `json:"faults,omitempty"`      // that others cannot derive from the records

	Files         map[string]fileReport     `json:"files,omitempty"`         // that the node watches, by table
	Registrations map[string]registration   `json:"registrations,omitempty"` // the newest that the node knows, by table
	Provenances   map[string]provenance     `json:"provenances,omitempty"`   // likewise
	StaleTables   map[string]api.StaleTable `json:"stalls,omitempty"`        // that deserve a warning, by table
	Requests      map[string]uint64         `json:"requests,omitempty"`      // by table; see receipts.go

	Sightings map[string]copylag.Sighting `json:"sightings,omitempty"` // by table; see sightings.go
}

// A sourceReport is what a node says about a source that it defines.
type sourceReport struct {
	Source string `json:"source"`
	Every  string `json:"every"` // the longest interval

	Database string `json:"database,omitempty"` // see source.Source.Database

	// Digest identifies the definition. Unusable says why it cannot be read at the moment. Both are empty right after a start.
	Digest   string     `json:"digest,omitempty"`
	Unusable *api.Error `json:"unusable,omitempty"`

	HasRead     bool       `json:"has_read,omitempty"`      // as the reader, the node has synchronized with this definition
	Failure     *api.Error `json:"failure,omitempty"`       // of the reader's last sync
	IsOverdue   bool       `json:"overdue,omitempty"`       // the Failure is that the next sync has not ended in time
	IsNodeFault bool       `json:"node_fault,omitempty"`    // the Failure is that of the node, and not of the source
	Notices     string     `json:"notices,omitempty"`       // see source.Reading
	CanTakeOver bool       `json:"can_take_over,omitempty"` // the node is not the reader, and its dry run has succeeded

	// standins.go explains these.
	HasOriginal bool `json:"has_original,omitempty"`
	IsEmptied   bool `json:"emptied,omitempty"`

	RefusedLogin  string `json:"refused_login,omitempty"`  // the loginHint of a login that the server has refused to this node
	HasHostDown   bool   `json:"host_down,omitempty"`      // the last batch has found one of the database's hosts unreachable
	AccountAdvice string `json:"account_advice,omitempty"` // see source.RoundResult

	// DeniedLogin is the loginHint of a login that lacked a privilege for Postfix's query in the reader's last sync. DeniedDryRunLogin is the
	// same for the last dry run of a node that is not the reader.
	DeniedLogin       string `json:"denied_login,omitempty"`
	DeniedDryRunLogin string `json:"denied_trial_login,omitempty"`

	IsFenced bool `json:"fenced,omitempty"` // see fence.go

	// IsUnstorable says that no safety check has caused the Failure. For example, a row is invalid, or the entries exceed the memory.
	IsUnstorable bool `json:"unstorable,omitempty"`

	// RefusedAt is when the node has last tried the RefusedLogin.
	RefusedAt time.Time `json:"refused_at,omitzero"`

	Receipt       receipt `json:"receipt"`
	IsRemoteStale bool    `json:"copies_stale_table,omitempty"` // the source is a table of another cluster, and is stale there
}

// isPending reports whether the node has yet to look at its definition.
func (r sourceReport) isPending() bool {
	return r.Digest == "" && r.Unusable == nil
}

// cannotRead reports whether the last sync has failed in a way that another node may avoid. Entries that the table refuses are the same
// wherever they are read.
func (r sourceReport) cannotRead() bool {
	return r.Failure != nil && !slices.Contains([]api.Kind{api.BadData, api.Refused, api.Full}, r.Failure.Kind)
}

func (r sourceReport) describe(table string) api.SourceState {
	return api.SourceState{Table: table, Source: r.Source, Every: r.Every}
}

// A site is what the records of all nodes say together. It is not modified once it is in use.
type site struct {
	sources  map[string]sharedSource // by table
	faults   []fault                 // from record.Faults
	servers  []string                // the ids of all
	unposted []string                // names of the servers without a record, such as those that have just joined

	watchers      map[string][]watcher                 // by table, sorted by name
	registrations map[string]registration              // by table
	provenances   map[string]provenance                // by table
	stale         map[string]map[string]api.StaleTable // by server id and table
	requests      map[string][]uint64                  // by table

	sightings []postedSighting

	lacksOthers bool // the cluster has other servers, but the board has no record from any of them, as on a node that has just joined
}

// importedTables returns the tables that have a source or a watched file.
func (s *site) importedTables() []string {
	return slices.AppendSeq(slices.Collect(maps.Keys(s.sources)), maps.Keys(s.watchers))
}

// importersOf returns the ids of the servers that read a table's source, or that are alive and watch its file.
func (s *site) importersOf(table string) []string {
	var ids []string
	if reader, isAssigned := s.sources[table].reader(); isAssigned {
		ids = append(ids, reader.ID)
	}
	for _, w := range s.watchers[table] {
		if w.IsAlive {
			ids = append(ids, w.ID)
		}
	}
	return ids
}

// A sharedSource is the source of one table, as the cluster knows it.
type sharedSource struct {
	table      string
	definers   []definer // at least one, sorted by name
	assignment assignment
	provenance provenance
	home       string // see findHomes
}

// A definer is a node that defines a source.
type definer struct {
	cluster.Server
	sourceReport
}

// reader returns the assigned node. ok is false if there is none, or if it no longer defines the source.
func (s sharedSource) reader() (reader definer, ok bool) {
	return s.definer(s.assignment.Reader)
}

func (s sharedSource) definer(id string) (found definer, ok bool) {
	for _, d := range s.definers {
		if d.ID == id {
			return d, true
		}
	}
	return definer{}, false
}

func (s sharedSource) definerNames() string {
	var names []string
	for _, d := range s.definers {
		names = append(names, d.Name)
	}
	return strings.Join(names, ", ")
}

// standbys returns the nodes that may take over from the reader.
func (s sharedSource) standbys() []definer {
	var standbys []definer
	for _, d := range s.definers {
		if d.ID != s.assignment.Reader && d.IsAlive && d.Unusable == nil && !d.isPending() && s.assignment.allows(d.Digest) {
			standbys = append(standbys, d)
		}
	}
	return standbys
}

// describe returns the state without progress and error.
func (s sharedSource) describe() api.SourceState {
	reader, isAssigned := s.reader()
	if !isAssigned {
		return s.definers[0].describe(s.table)
	}
	state := reader.describe(s.table)
	state.Reader = reader.Name
	return state
}

// A siteReader builds sites from the board. It decodes each record once.
type siteReader struct {
	board   *board.Board
	decoded map[string]decodedRecord // by server id
}

type decodedRecord struct {
	serial uint64
	record record
}

func (r *siteReader) read() *site {
	s := &site{
		sources:       map[string]sharedSource{},
		watchers:      map[string][]watcher{},
		registrations: map[string]registration{},
		provenances:   map[string]provenance{},
		stale:         map[string]map[string]api.StaleTable{},
		requests:      map[string][]uint64{},
	}
	assignments := map[string]assignment{}
	decoded := map[string]decodedRecord{}
	for _, entry := range r.board.Read(subject) {
		s.servers = append(s.servers, entry.ID)
		if entry.Content == nil {
			s.unposted = append(s.unposted, entry.Name)
			continue
		}
		decoded[entry.ID] = r.decode(entry)
		posted := decoded[entry.ID].record
		for table, report := range posted.Sources {
			definers := append(s.sources[table].definers, definer{Server: entry.Server, sourceReport: report})
			s.sources[table] = sharedSource{table: table, definers: definers}
		}
		for table, report := range posted.Files {
			s.watchers[table] = append(s.watchers[table], watcher{Server: entry.Server, fileReport: report})
		}
		keepNewest(assignments, posted.Assignments, compareAssignments)
		keepNewest(s.registrations, posted.Registrations, compareRegistrations)
		keepNewest(s.provenances, posted.Provenances, compareProvenances)
		s.stale[entry.ID] = posted.StaleTables
		for table, index := range posted.Requests {
			s.requests[table] = append(s.requests[table], index)
		}
		for table, sighting := range posted.Sightings {
			s.sightings = append(s.sightings, postedSighting{server: entry.ID, table: table, Sighting: sighting})
		}
		s.faults = append(s.faults, posted.Faults...)
	}
	r.decoded = decoded
	s.lacksOthers = len(s.unposted) > 0 && len(decoded) <= 1

	for table, shared := range s.sources {
		shared.assignment = assignments[table]
		shared.provenance = s.provenances[table]
		s.sources[table] = shared
	}
	findHomes(s.sources)
	return s
}

// keepNewest copies those values from posted to newest that compare greater than the ones there.
func keepNewest[V any](newest, posted map[string]V, compare func(a, b V) int) {
	for table, value := range posted {
		if compare(value, newest[table]) > 0 {
			newest[table] = value
		}
	}
}

func (r *siteReader) decode(entry board.Entry) decodedRecord {
	if known, ok := r.decoded[entry.ID]; ok && known.serial == entry.Serial {
		return known
	}
	decoded := decodedRecord{serial: entry.Serial}
	// The board holds valid JSON. If a later release has changed the type of a field, the other fields are still decoded.
	_ = json.Unmarshal(entry.Content, &decoded.record)
	return decoded
}

// compareAssignments orders assignments by age. Two leaders may have used the same generation, and all nodes must then choose alike.
func compareAssignments(a, b assignment) int {
	return cmp.Or(
		cmp.Compare(a.Generation, b.Generation),
		cmp.Compare(a.Digest, b.Digest),
		cmp.Compare(a.Reader, b.Reader),
		cmp.Compare(a.Trouble, b.Trouble),
		cmp.Compare(a.Original, b.Original),
	)
}
