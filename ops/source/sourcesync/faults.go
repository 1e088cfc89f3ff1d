package sourcesync

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"postraft/ops/api"
	"postraft/ops/host/task"
)

// sourceSetting is the task.Failure.Setting of a fault that keeps, or may keep, a table from being synchronized.
const sourceSetting = "source"

// A fault is a warning about a source. Every node shows the faults of all.
type fault struct {
	Table   string     `json:"table"`
	Setting string     `json:"setting,omitempty"` // see task.Failure
	Effect  string     `json:"effect"`
	Cause   *api.Error `json:"cause"`
	Until   time.Time  `json:"until,omitzero"` // when it expires, even if its node is down; zero means never

	// Only the faults that each node derives itself have these.
	Origin api.Origin `json:"-"`
	Reader string     `json:"-"` // the name of the node whose sync has failed
}

func (c *Coordinator) faults() []fault {
	known, replaced := c.edits.observe(&c.site)
	var faults []fault
	for _, table := range slices.Sorted(maps.Keys(known.sources)) {
		faults = append(faults, known.sources[table].readerFaults()...)
		faults = append(faults, known.sources[table].standbyFaults()...)
		faults = append(faults, known.sources[table].definitionFaults(replaced[table])...)
	}
	faults = append(faults, c.vanishedFaults(known)...)
	for _, posted := range known.faults {
		if posted.Cause != nil && (posted.Until.IsZero() || time.Now().Before(posted.Until)) {
			faults = append(faults, posted)
		}
	}
	return faults
}

// failure returns why a source is not synchronized, or nil.
func (s sharedSource) failure() *api.Error {
	reader, isAssigned := s.reader()
	switch {
	case !isAssigned:
		return nil
	case s.assignment.Trouble == readerDown:
		return api.Errorf(api.Config, "%s, which reads it, does not answer, and no other node has taken over", reader.Name).
			Advise("the table keeps its entries; start that agent, or define the same source on a node that can read it")
	case reader.Failure != nil && reader.Failure.Next != "" && !reader.RefusedAt.IsZero():
		// The reader does not contact the server for an hour after a refusal, so the error may be that old.
		refusal := onNode(reader.Name, reader.Failure)
		refusal.Next = "the login was last tried at " + reader.RefusedAt.Local().Format(time.DateTime) + "; " + refusal.Next
		return refusal
	case reader.Failure != nil:
		return onNode(reader.Name, reader.Failure)
	case s.heldEntries() > 0:
		return s.heldError(reader.Name)
	default:
		return nil
	}
}

// failureOrigin returns what a source that fails may have in common with others.
func (s sharedSource) failureOrigin() api.Origin {
	reader, _ := s.reader()
	switch {
	case s.assignment.Trouble == readerDown:
		return api.Origin{Kind: api.OriginMembers}
	case reader.IsNodeFault && reader.cannotRead():
		return api.Origin{Kind: api.OriginOther, Name: "reader " + reader.ID}
	case reader.Database != "" && reader.cannotRead():
		return api.Origin{Kind: api.OriginDatabase, Name: reader.Database}
	case reader.IsEmptied:
		return api.Origin{Kind: api.OriginOther, Name: "emptied " + reader.Database}
	default:
		return api.Origin{}
	}
}

func (s sharedSource) readerFaults() []fault {
	reader, _ := s.reader()
	var faults []fault
	if cause := s.failure(); cause != nil {
		failed := syncFault(s.table, reader.Source, cause)
		if reader.IsEmptied && !reader.cannotRead() {
			failed.Effect = fmt.Sprintf("table %s is emptied: %s has no entries", s.table, reader.Source)
		}
		failed.Origin = s.failureOrigin()
		failed.Reader = reader.Name
		faults = append(faults, failed)
	}
	if reader.Notices != "" {
		cause := api.Errorf(api.Config, "%s", reader.Notices).Advise("fix that, or remove the setting from the source's file")
		faults = append(faults, fault{
			Table:  s.table,
			Effect: fmt.Sprintf("table %s is synchronized from %s, but not with all of its settings", s.table, reader.Source),
			Cause:  onNode(reader.Name, cause),
			Origin: api.Origin{Kind: api.OriginOther, Name: reader.Notices}, // The files of one database usually have the same settings.
		})
	}
	if reader.AccountAdvice != "" {
		faults = append(faults, fault{
			Table:  s.table,
			Effect: fmt.Sprintf("the account for %s has too low a limit", reader.Database),
			Cause:  api.Errorf(api.Config, "%s", reader.AccountAdvice),
		})
	}
	return faults
}

// standbyFaults reports the nodes that cannot use their definition of a source, and so could never take over.
func (s sharedSource) standbyFaults() []fault {
	reader, isAssigned := s.reader()
	if !isAssigned {
		return nil
	}
	var faults []fault
	for _, d := range s.definers {
		if d.ID == reader.ID || d.Unusable == nil {
			continue
		}
		faults = append(faults, fault{
			Table:   s.table,
			Setting: sourceSetting,
			Effect:  fmt.Sprintf("%s cannot use its source of table %s", d.Name, s.table),
			Cause:   d.Unusable,
			Origin:  api.Origin{Kind: api.OriginOther, Name: d.ID},
		})
	}
	return faults
}

func syncFault(table, source string, cause *api.Error) fault {
	return fault{
		Table:   table,
		Setting: sourceSetting,
		Effect:  fmt.Sprintf("table %s is not synchronized from %s", table, source),
		Cause:   cause,
	}
}

// onNode returns a copy of an error that says where it has occurred.
func onNode(name string, err *api.Error) *api.Error {
	located := *err
	located.Text = "on " + name + ": " + err.Text
	return &located
}

// showLocked makes the faults the warnings of this node.
func (c *Coordinator) showLocked(faults []fault) {
	shown := map[task.Failure]bool{}
	for _, f := range faults {
		failure := task.Failure{Setting: f.Setting, Effect: f.Effect, Origin: f.Origin}
		if f.Setting == sourceSetting {
			failure.Table = f.Table
		}
		if !shown[failure] {
			shown[failure] = true
			failure.Node = f.Reader // A warning stays the same one when another node takes over.
			c.syncer.config.Warnings.Report(failure, f.Cause)
		}
	}
	for failure := range c.shown {
		if !shown[failure] {
			c.syncer.config.Warnings.Report(failure, nil)
		}
	}
	c.shown = shown
}

// Problems implements service.Sources. Losses and notices are no problems, because their tables are synchronized.
func (s *Syncer) Problems() api.Problems {
	c := s.coordinator.Load()
	if c == nil {
		return nil
	}
	var problems api.Problems
	for _, f := range c.faults() {
		if f.Setting != sourceSetting {
			continue
		}
		cause := strings.ReplaceAll(f.Cause.Text, "\n", "; ")
		hint := cmp.Or(f.Cause.Next, "fix the source; until then the table keeps its entries")
		problems = append(problems, api.Problem{
			Kind:    api.FailingSource,
			Table:   f.Table,
			Message: f.Effect + ": " + cause,
			Hint:    hint,
			Scope:   &api.Scope{CausedBy: []api.Cause{{Text: "a source fails: " + cause, Hint: hint}}},
		})
	}
	return problems
}
