package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"postraft/ops/api"
	"postraft/cluster"
)

func (a *app) statusCmd() *cobra.Command {
	var index uint64
	var all, ready bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show what the node on this host knows of itself, or wait until a change is everywhere",
		Long: `Shows what the node on this host knows of itself, warnings first. In the list of tables, EARLIEST is the earliest version
that "postraft table restore" can bring back.

With --wait-index it first waits until the tables of this node show the entry of that index; with --all as well, until
those of every member that is alive do. After --timeout it names those that lag and exits 75. The index is what put,
delete, table and snapshot commands print with --json. --all alone shows how far every member is.`,
		Example: `  I=$(postraft --json put virtual_alias info@example.com alice@example.com | jq .index)
  postraft status --wait-index $I --all`,
		Args: argCount(0, 0),
		RunE: func(cmd *cobra.Command, args []string) error {
			wait := cmd.Flags().Changed("wait-index")
			return action(func(ctx context.Context, _ []string) error {
				switch {
				case ready:
					return a.checkReady(ctx)
				case wait && all:
					return a.waitAll(ctx, index)
				case wait:
					if err := a.waitNode(ctx, index); err != nil {
						return err
					}
				case all:
					return a.printLag(ctx)
				}
				return a.status(ctx)
			})(cmd, args)
		},
	}
	cmd.Flags().Uint64Var(&index, "wait-index", 0, "wait until the tables show the entry of this `index`")
	cmd.Flags().BoolVar(&all, "all", false, "wait for every member that is alive, or show how far each is")
	cmd.Flags().BoolVar(&ready, "ready", false, "print nothing, and exit 75 unless this node answers lookups: a health check")
	cmd.MarkFlagsMutuallyExclusive("ready", "all")
	cmd.MarkFlagsMutuallyExclusive("ready", "wait-index")
	return cmd
}

// checkReady fails unless the node answers lookups. Unlike /readyz it needs no leader, as mail needs none.
func (a *app) checkReady(ctx context.Context) error {
	s, err := a.client().Status(ctx)
	if err == nil && !s.Ready {
		err = api.Errorf(api.Retry, "this node does not answer lookups").Advise("see why: postraft status")
	}
	return err
}

func (a *app) status(ctx context.Context) error {
	s, err := a.client().Status(ctx)
	if err != nil {
		return err
	}
	members, err := a.client().Members(ctx) // it knows at once that a process has ended; the status learns it seconds later
	if err != nil {
		return err
	}
	s.Alive, s.Failed = []string{}, []string{}
	for _, m := range members {
		if m.Alive == cluster.Alive {
			s.Alive = append(s.Alive, m.Name)
		} else {
			s.Failed = append(s.Failed, m.Name)
		}
	}
	if a.json {
		return printJSON(a.out, s)
	}
	return a.printStatus(s)
}

func (a *app) printStatus(s api.Status) error {
	for _, w := range s.Warnings {
		fmt.Fprintf(a.out, "WARNING: %s\n", w)
	}
	if len(s.Warnings) > 0 {
		fmt.Fprintln(a.out)
	}
	lookups := "answered"
	if !s.Ready {
		lookups = "not answered: " + s.NotReady
	}
	role := s.State
	if s.Role != "" {
		role = s.Role + ", " + s.State
	}
	heard := (time.Duration(s.LastContactMS) * time.Millisecond).String()
	leader := s.Leader
	switch {
	case leader == "":
		leader = "none for " + heard
	case s.State != "leader":
		leader += ", heard of " + heard + " ago"
	}
	members := fmt.Sprintf("%d alive", len(s.Alive))
	if len(s.Failed) > 0 {
		members += fmt.Sprintf(", %d failed: %s", len(s.Failed), strings.Join(s.Failed, " "))
	}
	rows := [][]any{
		{"node", fmt.Sprintf("%s (%s), postraft %s", s.Name, s.ID, s.Version)},
		{"role", fmt.Sprintf("%s, term %d", role, s.Term)},
		{"leader", leader},
		{"lookups", lookups},
		{"behind", fmt.Sprintf("%d entries (tables show %d, committed %d, in the log %d)", s.Behind, s.AppliedIndex,
			s.CommitIndex, s.LastLogIndex)},
		{"voters", strings.Join(s.Voters, " ")},
		{"members", members},
		{"address", s.Address + ", gossip " + s.Gossip},
	}
	if s.APIFingerprint != "" {
		rows = append(rows, []any{"API", "certificate " + s.APIFingerprint})
	}
	if c := s.APICertificate; c != nil {
		rows = append(rows, []any{"", "for " + strings.Join(c.Names, " ") + ", until " + c.Expires.Format("2006-01-02")})
		if c.Fingerprint != s.APIFingerprint {
			rows = append(rows, []any{"", "browsers and curl see the renewed " + c.Fingerprint})
		}
		rows = append(rows, []any{"", "fetch it: " + c.Fetch})
		if c.Renew != "" {
			rows = append(rows, []any{"", "get one for all names of this host: " + c.Renew})
		}
	}
	if err := columns(a.out, rows); err != nil {
		return err
	}
	if len(s.Aliases) > 0 {
		fmt.Fprintln(a.out)
		rows := [][]any{{"ALIAS", "TABLE"}}
		for _, alias := range s.Aliases {
			rows = append(rows, []any{alias.Name, alias.Table})
		}
		if err := columns(a.out, rows); err != nil {
			return err
		}
	}
	if err := a.printMirrors(s.Mirrors); err != nil || len(s.Tables) == 0 {
		return err
	}
	fmt.Fprintln(a.out)
	rows = [][]any{{"TABLE", "TYPE", "ENTRIES", "BYTES", "VERSION", "EARLIEST"}}
	for _, t := range s.Tables {
		rows = append(rows, []any{t.Name, t.Type, t.Entries, t.Bytes, t.Version, t.Earliest})
	}
	return columns(a.out, rows)
}

func (a *app) printMirrors(mirrors []api.MirrorState) error {
	if len(mirrors) == 0 {
		return nil
	}
	fmt.Fprintln(a.out)
	rows := [][]any{{"MIRROR", "TABLE", "VERSION", "STATE"}}
	for _, m := range mirrors {
		state := "current"
		switch {
		case m.Error != "":
			state = "failed" // the warnings say why
		case !m.Current:
			state = "being written"
		}
		rows = append(rows, []any{m.Target, m.Table, m.Version, state})
	}
	return columns(a.out, rows)
}

// printLag prints how many entries each member is behind the most advanced one.
func (a *app) printLag(ctx context.Context) error {
	members, err := a.client().Members(ctx)
	if err != nil {
		return err
	}
	var most uint64
	for _, m := range members {
		most = max(most, m.AppliedIndex)
	}
	type lag struct {
		cluster.Member
		Behind *uint64 `json:"behind"` // null if the member did not answer
	}
	list := []lag{}
	rows := [][]any{{"NAME", "ROLE", "LEADER", "ALIVE", "APPLIED", "BEHIND"}}
	for _, m := range members {
		l, behind, leader := lag{Member: m}, "no answer", ""
		if m.AppliedIndex > 0 {
			n := most - m.AppliedIndex
			l.Behind, behind = &n, fmt.Sprint(n)
		}
		if m.Leader {
			leader = "leader"
		}
		list = append(list, l)
		rows = append(rows, []any{m.Name, m.Role, leader, m.Alive, indexOrDash(m.AppliedIndex), behind})
	}
	if a.json {
		return printJSON(a.out, list)
	}
	return columns(a.out, rows)
}
