package snapshotcmd

// This file reports on a rescue, which is a snapshot that "postraft snapshot save --data-dir" has read from the files of a stopped agent.
// Those may be damaged, so the operator learns where each part comes from, and what the snapshot lacks. The tables come either from the
// Raft log, or from the standby copy, a file from which Postfix is answered while the agent is down.

import (
	"fmt"
	"strings"
	"time"

	"postraft/dict"
)

// A rescueInfo is the JSON result of "snapshot save --data-dir".
type rescueInfo struct {
	snapshotInfo
	Complete        bool         `json:"complete"`
	LastLogIndex    uint64       `json:"last_log_index"` // the highest index that the node is known to have stored
	Damage          string       `json:"damage,omitempty"`
	SourcesRecorded bool         `json:"sources_recorded"`
	StandbyCopy     *standbyInfo `json:"standby_copy,omitempty"` // nil unless the tables come from there
}

type standbyInfo struct {
	Confirmed     time.Time `json:"confirmed,omitzero"`
	LogIndex      uint64    `json:"log_index"`
	TablesFromLog []string  `json:"tables_from_log,omitempty"`
}

// warnings returns what the operator must know even if the snapshot itself goes to standard output.
func (r *rescuedDir) warnings() []string {
	var warnings []string
	if r.Damage != nil {
		warnings = append(warnings, r.Damage.Error())
	}
	if r.Standby != nil {
		warnings = append(warnings, r.standbyWarnings()...)
	} else {
		warnings = append(warnings, r.logWarnings()...)
	}
	if r.sourcesErr != nil {
		warnings = append(warnings, fmt.Sprintf("the sources of the tables could not be recorded: %v; a restore will not warn of a table "+
			"that has lost its source or watched file, so check them with: postraft source list", r.sourcesErr))
	}
	return warnings
}

// standbyWarnings describes a snapshot that comes from the standby copy.
func (r *rescuedDir) standbyWarnings() []string {
	standby := r.Standby
	age := "its age is unknown"
	if !standby.Confirmed.IsZero() {
		age = "it was current at " + standby.Confirmed.UTC().Format(time.RFC3339)
	}
	warnings := []string{fmt.Sprintf("the Raft log is readable only up to index %d, so the tables come from the standby copy, "+
		"which reaches index %d; %s", standby.LogIndex, r.Index, age)}
	if standby.WasRejoining {
		warnings = append(warnings, "this node was rejoining after a reset or a repair, so its standby copy may be outdated, "+
			"or belong to a previous cluster; check the tables before you restore them")
	}
	if len(standby.FromLog) > 0 {
		warnings = append(warnings, fmt.Sprintf("the standby copy omits these tables, so they come from the log, "+
			"and lack all changes after index %d: %s", standby.LogIndex, strings.Join(standby.FromLog, ", ")))
	}
	if len(standby.Vanished) > 0 {
		warnings = append(warnings, fmt.Sprintf("these tables are left out, because they were dropped, renamed or turned into caches "+
			"after index %d: %s", standby.LogIndex, strings.Join(standby.Vanished, ", ")))
	}
	return append(warnings, `the snapshot lacks the API tokens, the bases with which "postraft apply" detects changes by others, `+
		"and any table that it does not list, such as a cache, or a table with expiring entries or a write deadline of 100ms; "+
		"after a restore, create the tokens again")
}

// logWarnings describes a snapshot that comes from Raft's own files.
func (r *rescuedDir) logWarnings() []string {
	var warnings []string
	if r.StandbyErr != nil {
		warnings = append(warnings, fmt.Sprintf("the standby copy is unusable: %v", r.StandbyErr))
	}
	switch {
	case r.LacksWrites():
		warnings = append(warnings, fmt.Sprintf("the tables come from the Raft log, and the snapshot is incomplete: %s; "+
			"prefer another node or a backup if it has a higher index", r.describeGap()))
		if _, hasTokens := r.State.Table(dict.TokenTable); hasTokens {
			warnings = append(warnings, fmt.Sprintf("a restore revives any API token that was revoked after index %d", r.Index))
		}
	case r.EndsAtInvalidEntry:
		warnings = append(warnings, fmt.Sprintf("the log ends with an invalid entry after index %d, which was left out; "+
			"a crash during a write causes that", r.Index))
	}
	return warnings
}

// describeGap says in one clause why the snapshot is incomplete.
func (r *rescuedDir) describeGap() string {
	switch {
	case r.Standby != nil:
		return fmt.Sprintf("it comes from the standby copy at index %d, so the API tokens and any later writes are missing, "+
			"and caches and tables with expire-after or max-entries may be missing or old", r.Index)
	case r.Index < r.Reached:
		return fmt.Sprintf("it reaches index %d of %d, so later writes are missing", r.Index, r.Reached)
	default:
		return fmt.Sprintf("the log is unreadable after index %d, so any later writes are missing", r.Index)
	}
}

func (r *rescuedDir) info(saved snapshotInfo) rescueInfo {
	info := rescueInfo{
		snapshotInfo:    saved,
		Complete:        !r.LacksWrites(),
		LastLogIndex:    r.Reached,
		SourcesRecorded: r.sourcesErr == nil,
	}
	if r.Damage != nil {
		info.Damage = r.Damage.Error()
	}
	if r.Standby != nil {
		info.StandbyCopy = &standbyInfo{
			Confirmed:     r.Standby.Confirmed.UTC(),
			LogIndex:      r.Standby.LogIndex,
			TablesFromLog: r.Standby.FromLog,
		}
	}
	return info
}

func (c *saveCommand) printRescueInfo(saved snapshotInfo, r *rescuedDir) error {
	if c.JSON {
		return c.PrintJSON(r.info(saved))
	}
	if err := printSnapshotInfo(c.App, saved); err != nil {
		return err
	}
	if r.LacksWrites() {
		c.Printf("The snapshot is incomplete: %s.", r.describeGap())
	} else {
		c.Printf("The snapshot reaches index %d, and contains every write that this node is known to have stored.", r.Index)
	}
	return nil
}
