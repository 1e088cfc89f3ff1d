package sourcesync

// An operator changes a query on one relay after the other, so the definitions of a source differ for a while. This file reports that. If
// this node has seen the edit, it says who still needs it: "mx2 and mx3 still have the previous query". Otherwise it can only say who
// differs from the reader.

import (
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"

	"postraft/ops/api"
)

// definitionEdits notices when a node changes its definition of a source. The zero value has seen none. It is safe for concurrent use.
type definitionEdits struct {
	mu       sync.Mutex           // guards the fields below
	digests  map[nodeTable]string // the last that each node has posted
	replaced map[string]string    // by table: the digest that the latest edit on any node has replaced
}

type nodeTable struct {
	id    string
	table string
}

// observe returns the current site, and for each table the digest of the definition that its latest edit has replaced. It loads the site
// under its lock, because seeing two sites in the wrong order would look like an edit.
func (e *definitionEdits) observe(current *atomic.Pointer[site]) (known *site, replaced map[string]string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.digests == nil {
		e.digests = map[nodeTable]string{}
		e.replaced = map[string]string{}
	}
	known = current.Load()
	for table, shared := range known.sources {
		for _, d := range shared.definers {
			if d.Digest == "" {
				continue // The node is starting, or cannot read its file.
			}
			key := nodeTable{id: d.ID, table: table}
			if previous := e.digests[key]; previous != "" && previous != d.Digest {
				e.replaced[table] = previous
			}
			e.digests[key] = d.Digest
		}
	}
	return known, maps.Clone(e.replaced)
}

// definitionFaults reports that nodes define a source differently. replaced is the digest of the previous definition, or empty.
func (s sharedSource) definitionFaults(replaced string) []fault {
	reader, isAssigned := s.reader()
	if !isAssigned {
		return nil
	}
	var differing, behind, edited []string
	for _, d := range s.definers {
		if d.Digest == "" || d.Unusable != nil {
			continue
		}
		if d.ID != reader.ID && !s.assignment.allows(d.Digest) {
			differing = append(differing, d.Name)
		}
		if d.Digest == replaced {
			behind = append(behind, d.Name)
		} else {
			edited = append(edited, d.Name)
		}
	}
	switch {
	case len(differing) == 0:
		return nil
	case len(behind) > 0 && len(edited) > 0:
		return []fault{s.unfinishedEditFault(behind, edited)}
	case replaced != "" && replaced == s.assignment.Digest && s.haveOneDefinition():
		return nil // The edit is complete, and takes effect with the reader's next sync.
	default:
		return []fault{s.differenceFault(differing)}
	}
}

// haveOneDefinition reports whether all nodes that know their definitions have the same.
func (s sharedSource) haveOneDefinition() bool {
	digests := map[string]bool{}
	for _, d := range s.definers {
		if d.Digest != "" {
			digests[d.Digest] = true
		}
	}
	return len(digests) == 1
}

// unfinishedEditFault returns the fault of an edit that only some nodes have. The tables with the same nodes share an origin.
func (s sharedSource) unfinishedEditFault(behind, edited []string) fault {
	reader, _ := s.reader()
	names := strings.Join(behind, " and ")
	verb := "have"
	if len(behind) == 1 {
		verb = "has"
	}
	what := "query"
	if reader.Database == "" {
		what = "source"
	}
	return fault{
		Table:   s.table,
		Setting: sourceSetting,
		Effect:  fmt.Sprintf("%s still %s the previous %s for table %s", names, verb, what, s.table),
		Cause: api.Errorf(api.Config, "it was changed on %s; all relays get the entries that %s reads", strings.Join(edited, " and "), reader.Name).
			Advise("make the same change on %s", names),
		Origin: api.Origin{Kind: api.OriginOther, Name: "edit missing on " + names},
	}
}

// differenceFault returns the fault of definitions that differ from the reader's for an unknown reason.
func (s sharedSource) differenceFault(differing []string) fault {
	reader, _ := s.reader()
	names := strings.Join(differing, ", ")
	return fault{
		Table:   s.table,
		Setting: sourceSetting,
		Effect:  fmt.Sprintf("the source of table %s is defined differently on %s", s.table, names),
		Cause: api.Errorf(api.Config, "the query, command or other selection of entries differs from that of %s, which reads %s for all relays",
			reader.Name, reader.Source).
			Advise("make the definitions equal, or give each its own table"),
		Origin: api.Origin{Kind: api.OriginOther, Name: "definition differs on " + names},
	}
}
