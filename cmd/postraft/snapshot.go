package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/dict/private"
	"postraft/fsm"
)

func (a *app) snapshotCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "snapshot",
		Short: "Save, inspect and restore all tables",
		Args:  argCount(0, 0),
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.snapshotSaveCmd(), a.snapshotInspectCmd(), a.snapshotRestoreCmd())
	return cmd
}

// snapshotInfo is the JSON output about a snapshot file.
type snapshotInfo struct {
	File    string          `json:"file"`
	Index   uint64          `json:"index"`
	Term    uint64          `json:"term"`
	Created string          `json:"created"`
	Node    string          `json:"node"`
	Version string          `json:"version"` // of the postraft program that wrote the file
	Tables  []fsm.TableInfo `json:"tables"`
}

// readSnapshot reads and verifies a whole snapshot.
func readSnapshot(name string, r io.Reader) (snapshotInfo, error) {
	s, err := fsm.ReadSnapshot(r)
	if err != nil {
		return snapshotInfo{}, api.Errorf(api.BadData, "%s: %v", name, err)
	}
	return snapshotInfo{name, s.Index, s.Term, s.Created, s.Node, s.Program, s.State.Tables()}, nil
}

func (a *app) snapshotSaveCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "save FILE|-",
		Short: "Save all tables to a file",
		Long: `Saves all tables as they are now to FILE, or to standard output. FILE appears only once it is whole, on disk and read
back.`,
		Args: argCount(1, 1),
		RunE: action(func(ctx context.Context, args []string) error {
			if args[0] == "-" {
				return a.client().SaveSnapshot(ctx, a.out)
			}
			info, err := a.saveSnapshot(ctx, args[0])
			if err != nil {
				return err
			}
			return a.printSnapshot(info)
		}),
	}
}

// saveSnapshot saves the snapshot in a file. The file appears only after the snapshot was read back.
func (a *app) saveSnapshot(ctx context.Context, file string) (info snapshotInfo, err error) {
	temp := filepath.Join(filepath.Dir(file), fmt.Sprintf(".%s.%d", filepath.Base(file), os.Getpid()))
	return info, private.ReplaceFile(file, temp, func(f *os.File) error {
		bar := a.progress("saving", -1, true)
		defer bar.done()
		if err := a.client().SaveSnapshot(ctx, io.MultiWriter(f, bar)); err != nil {
			return err
		}
		if _, err := f.Seek(0, io.SeekStart); err != nil {
			return err
		}
		info, err = readSnapshot(file, f)
		return err
	})
}

func (a *app) snapshotInspectCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "inspect FILE|-",
		Short: "Verify a snapshot file and show what it holds",
		Args:  argCount(1, 1),
		RunE: action(func(_ context.Context, args []string) error {
			var info snapshotInfo
			err := a.withFile(args[0], func(in io.Reader, _ int64) (err error) {
				info, err = readSnapshot(args[0], in)
				return err
			})
			if err != nil {
				return err
			}
			return a.printSnapshot(info)
		}),
	}
}

func (a *app) printSnapshot(info snapshotInfo) error {
	if a.json {
		return printJSON(a.out, info)
	}
	fmt.Fprintf(a.out, "%s: sound; log index %d, made %s on %s by postraft %s\n", info.File, info.Index, info.Created,
		info.Node, info.Version)
	return columns(a.out, tableRows(info.Tables))
}

func (a *app) snapshotRestoreCmd() *cobra.Command {
	var tables []string
	var force bool
	cmd := &cobra.Command{
		Use:   "restore FILE|-",
		Short: "Put the tables of a snapshot file in place on all nodes",
		Long: `Puts the tables of a snapshot file in place, in one step for every reader on every node. The whole file is verified
first. Without --table the cluster has the tables of the snapshot afterwards and no others. A restored table has the type,
the entries and the settings of the snapshot.

With --table, a table that follows a source needs --force, as the next reading of the source undoes the restore. Without
--table all tables are restored, and a warning names those that will not stay as they are.`,
		Args: argCount(1, 1),
		RunE: action(func(ctx context.Context, args []string) error {
			before, err := a.client().Tables(ctx)
			if err != nil {
				return err
			}
			var restored []string
			var client *client.Client
			err = a.withFile(args[0], func(in io.Reader, size int64) (err error) {
				bar := a.progress("sending", size, true)
				client = a.bulkClient(max(size, 0))
				restored, err = client.RestoreSnapshot(ctx, io.TeeReader(in, bar), tables, force)
				bar.done()
				return err
			})
			if err != nil {
				return err
			}
			if a.json {
				return printJSON(a.out, map[string]any{"tables": restored, "index": client.Index()})
			}
			for _, name := range restored {
				fmt.Fprintf(a.out, "%s: restored\n", name)
			}
			for _, t := range before {
				if len(tables) == 0 && !slices.Contains(restored, t.Name) {
					fmt.Fprintf(a.out, "%s: dropped; to bring it back: postraft table restore %[1]s --at-version %d\n", t.Name, t.Version)
				}
			}
			return nil
		}),
	}
	cmd.Flags().StringArrayVar(&tables, "table", nil, "only this table, and leave the others alone; repeatable")
	forceWriteFlag(cmd, &force)
	return cmd
}
