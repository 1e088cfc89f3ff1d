package sourcesync

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"postraft/cluster"
	"postraft/dict/source"
	"postraft/ops/api"
)

// Nodes of earlier releases have no board. As the leader, such a node reads every source in its own postraft.cf, and otherwise none. As a
// follower, it sends its source lines to the leader, and the answer tells it which tables are synchronized. This file speaks both sides
// of that exchange, and keeps this node from reading what such a leader reads.

// earlierNodes holds what nodes of earlier releases have said. The zero value knows nothing, and it is safe for concurrent use.
type earlierNodes struct {
	mu      sync.Mutex                 // guards the fields below
	leader  string                     // server id of the leader that has told states
	states  map[string]api.SourceState // by table; the map is never modified
	linesOf map[string][]string        // TABLE=SETTING, by the name of the follower
}

// askEarlierLeader learns which sources the leader reads.
func (s *Syncer) askEarlierLeader(ctx context.Context, node *cluster.Node) error {
	// The leader compares the lines with its own. The arguments of a command are withheld, although it then warns of a difference.
	var lines []string
	for table, src := range s.trackedSources() {
		lines = append(lines, table+"="+src.table.Source.String())
	}
	slices.Sort(lines)

	leader := leaderOf(node)
	encoded, err := node.AskLeader(ctx, fmt.Appendf(nil, "%q", lines))
	if err != nil {
		return err
	}
	var states []api.SourceState
	if err := json.Unmarshal(encoded, &states); err != nil {
		return fmt.Errorf("decode the leader's source states: %w", err)
	}
	// A node answers null between its election and the start of its syncs.
	if states != nil {
		s.earlier.setLeader(leader, states)
	}
	return nil
}

func (e *earlierNodes) setLeader(leader cluster.Server, states []api.SourceState) {
	byTable := map[string]api.SourceState{}
	for _, state := range states {
		state.Reader = cmp.Or(state.Reader, leader.Name)
		byTable[state.Table] = state
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.leader = leader.ID
	e.states = byTable
}

func (e *earlierNodes) forgetLeader() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.leader = ""
	e.states = nil
}

func (e *earlierNodes) hasAsked(leaderID string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.leader != "" && e.leader == leaderID
}

// leaderSources returns the sources of a leader of an earlier release, by table.
func (e *earlierNodes) leaderSources() map[string]api.SourceState {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.states
}

// leaderReads reports whether a leader of an earlier release takes care of a table. It does not if it has failed from the start, as with
// a server on another host's loopback address.
func (e *earlierNodes) leaderReads(table string) bool {
	state, isDefined := e.leaderSources()[table]
	return isDefined && (state.Error == "" || !state.Read.IsZero())
}

// leaderFaults returns the failures of a leader of an earlier release, unless another node reads in its place.
func (e *earlierNodes) leaderFaults(known *site) []fault {
	var faults []fault
	for _, state := range sortedStates(e.leaderSources()) {
		_, isShared := known.sources[state.Table]
		if state.Error != "" && (!isShared || e.leaderReads(state.Table)) {
			faults = append(faults, syncFault(state.Table, state.Source, onNode(state.Reader, api.Errorf(api.Retry, "%s", state.Error))))
		}
	}
	return faults
}

// Answer is the cluster.Answerer for cluster.TopicLeader. It tells a follower of an earlier release the sources of the cluster.
func (s *Syncer) Answer(_ *cluster.Node, from string, settings []byte) []byte {
	s.earlier.setLines(from, parseLines(string(settings)))
	var states []api.SourceState
	if c := s.coordinator.Load(); c != nil {
		states = slices.DeleteFunc(c.states(c.readers.Load()), func(state api.SourceState) bool { return state.Vanished })
	}
	encoded, _ := json.Marshal(states) // cannot fail for this type
	return encoded
}

// parseLines reverses the verb %q for a slice of strings.
func parseLines(text string) []string {
	var lines []string
	for {
		text = strings.TrimLeft(text, "[ ")
		quoted, err := strconv.QuotedPrefix(text)
		if err != nil {
			return lines
		}
		line, _ := strconv.Unquote(quoted) // QuotedPrefix has checked it
		lines = append(lines, line)
		text = text[len(quoted):]
	}
}

func (e *earlierNodes) setLines(name string, lines []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.linesOf == nil {
		e.linesOf = map[string][]string{}
	}
	e.linesOf[name] = lines
}

func (e *earlierNodes) lines() map[string][]string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.linesOf)
}

// earlierVoterFaults reports the sources that would take effect if a voter of an earlier release became the leader. Only the leader knows
// of them.
func (c *Coordinator) earlierVoterFaults(known *site) []fault {
	if len(known.earlier) == 0 || c.node.LeaderID() != c.node.ID() {
		return nil
	}
	linesOf := c.syncer.earlier.lines()
	var faults []fault
	for _, name := range known.earlier {
		for _, line := range linesOf[name] {
			table, setting, _ := strings.Cut(line, "=")
			if c.hasLine(known, table, setting) || !slices.Contains(c.node.Status().Voters, name) {
				continue
			}
			faults = append(faults, fault{
				Table:   table,
				Setting: sourceSetting,
				Effect:  fmt.Sprintf("the postraft.cf of %s has a source of table %s that is not in effect", name, table),
				Cause: api.Errorf(api.Config, "that node runs an earlier release, and would read it if it became the leader").
					Advise("upgrade it, or configure the same sources on all voters"),
			})
		}
	}
	return faults
}

// hasLine reports whether a node of this release has the given source line, as far as this node can tell.
func (c *Coordinator) hasLine(known *site, table, setting string) bool {
	theirs, err := source.Parse(setting)
	if err != nil {
		return false
	}
	// A line without arguments may come from a node that withholds them.
	if src := c.syncer.trackedSources()[table]; src != nil && setting != theirs.String() {
		return src.table.Setting == setting
	}
	return slices.ContainsFunc(known.sources[table].definers, func(d definer) bool { return d.Source == theirs.String() })
}

// provenancesWithEarlierReaders returns the provenances to post. A reader of version 1.2 has a board, but writes no provenance. The others
// supply one, because the upgrade of that reader is itself a failover.
func (s *site) provenancesWithEarlierReaders() map[string]provenance {
	provenances := maps.Clone(s.provenances)
	for table, shared := range s.sources {
		if reader, _ := shared.reader(); reader.HasRead && shared.provenance.Generation == 0 {
			provenances[table] = provenance{Generation: 1, Definition: reader.Digest, Current: origin{Reader: reader.ID}}
		}
	}
	return provenances
}

// withHostOf completes such a provenance once its reader has been upgraded. It assumes that the reader still uses the same host.
func (l lineage) withHostOf(from origin) lineage {
	for _, known := range []*origin{&l.Current, &l.Previous} {
		if from.Host != "" && *known == (origin{Reader: from.Reader}) {
			*known = from
			l.Generation++
		}
	}
	return l
}
