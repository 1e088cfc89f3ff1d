package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/spf13/cobra"

	"postraft/ops/api"
	"postraft/cluster"
	"postraft/fsm"
	"postraft/ops/agent"
)

// recoverInfo is the JSON output of recover.
type recoverInfo struct {
	Name      string          `json:"name"`
	ID        string          `json:"id"`
	Servers   []string        `json:"servers"` // of the old cluster
	Last      uint64          `json:"last_log_index"`
	Applied   uint64          `json:"applied_index"`
	Snapshot  uint64          `json:"snapshot_index"`
	Recovered bool            `json:"recovered"`
	Tables    []fsm.TableInfo `json:"tables,omitempty"`
}

func (a *app) recoverCmd() *cobra.Command {
	var dir, name string
	var yes bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Make this host's data a cluster of its own, after a majority was lost for good",
		Long: `Makes the data directory of the stopped agent NAME a cluster of one node, which keeps every entry that it has,
and says first what it found. It is for the day when a majority of the voters will not come back: as long as one
may, wait for it.

Run it on one survivor only, the one with the highest last entry, and start its agent again. It keeps the entries
after the applied index too, though nobody may have got an answer for them. Then bring every other host back with an empty
data directory and --join: its old one belongs to the cluster that was. Root acts as the owner of the data directory.`,
		Args: argCount(0, 0),
		RunE: action(func(context.Context, []string) (err error) {
			if err := agent.BecomeOwner(dir); err != nil {
				return err
			}
			if err := agent.RefuseFormat0(dir); err != nil {
				return err
			}
			r, err := cluster.OpenRecovery(dir, name)
			switch {
			case errors.Is(err, cluster.ErrNoState):
				return api.Errorf(api.BadData, "%v", err).Advise("choose another with --data-dir")
			case errors.Is(err, cluster.ErrRefused):
				return api.Errorf(api.Refused, "%v", err)
			case errors.Is(err, fs.ErrPermission):
				return api.Errorf(api.Denied, "%v", err).Advise("all in %s must belong to one user; run it as that user, or as root", dir)
			case err != nil:
				return api.Errorf(api.BadData, "%v", err).Advise("is the agent stopped?")
			}
			defer func() { err = errors.Join(err, r.Close()) }()
			info := recoverInfo{Name: name, ID: r.ID, Servers: r.Servers, Last: r.Last, Applied: r.Applied, Snapshot: r.SnapshotLast}
			if !a.json {
				fmt.Fprintf(a.out, "%s is server %s of the cluster of %s\n", dir, r.ID, strings.Join(r.Servers, ", "))
				fmt.Fprintf(a.out, "last entry %d, applied %d, snapshot up to %d\n", r.Last, r.Applied, r.SnapshotLast)
			}
			const question = "Make it a cluster of its own? The other nodes must not come back with their data. Type yes: "
			if !yes && (a.json || !a.confirm(question)) {
				return api.Errorf(api.Refused, "not confirmed; nothing was changed").Advise("take --yes to go on without a question")
			}
			tables, err := r.Run()
			if err != nil {
				return api.Errorf(api.BadData, "%v", err)
			}
			if info.Recovered, info.Tables = true, tables; a.json {
				return printJSON(a.out, info)
			}
			fmt.Fprintf(a.out, "%s is a cluster of its own now; start its agent\n", name)
			return columns(a.out, tableRows(info.Tables))
		}),
	}
	defaults := agent.NewSettings().Node
	cmd.Flags().StringVar(&dir, "data-dir", defaults.DataDir, "the stopped agent's data directory")
	cmd.Flags().StringVar(&name, "name", defaults.Name, "the stopped agent's node name")
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask")
	return cmd
}

// confirm prints a question and reports whether the answer is "yes".
func (a *app) confirm(question string) bool {
	fmt.Fprint(a.out, question)
	answer, _ := bufio.NewReader(a.in).ReadString('\n')
	return strings.TrimSpace(answer) == "yes"
}
