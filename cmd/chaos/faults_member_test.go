package chaos

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/wait"
	"postraft/fsm"
	"postraft/ops/api"
)

const memberTimeout = 40 * time.Second // for a command of an operator, such as remove

func memberFaults() []fault {
	return []fault{
		{"remove", alone, 3, func(r *rand.Rand) act {
			v, by := drawVictim(r), 1+r.IntN(nodeCount-1)
			return act{fmt.Sprintf("%s, and it comes back with an empty disk", v), func(ctx context.Context, l *load) error {
				n := v.find(ctx, l.s)
				if err := n.kill(); err != nil {
					return err
				}
				api := l.s.nodes[(n.number+by)%nodeCount].admin(adminTimeout)
				if err := until(ctx, memberTimeout, func() error { return api.Remove(ctx, n.name) }); err != nil {
					l.s.record.violate("I13", "", "", "%s is not removed: %v", n.name, err)
					return nil
				}
				l.s.record.step("  %s is removed", n.name)
				return l.startEmpty(n)
			}}
		}},
		{"new-disk", alone, 3, func(r *rand.Rand) act {
			v, away := drawVictim(r), randomDuration(r, 0, 4*time.Second)
			return act{fmt.Sprintf("%s, away %v", v, away), func(ctx context.Context, l *load) error {
				n := v.find(ctx, l.s)
				if err := n.kill(); err != nil {
					return err
				}
				wait.Sleep(ctx, away)
				return l.startEmpty(n)
			}}
		}},
		{"leave", alone, 3, func(r *rand.Rand) act {
			v := drawVictim(r)
			return act{fmt.Sprintf("%s, and it comes back with an empty disk", v), func(ctx context.Context, l *load) error {
				n := v.find(ctx, l.s)
				n.mu.Lock()
				n.mayEnd = true
				n.mu.Unlock()
				err := until(ctx, memberTimeout, func() error {
					err := n.admin(adminTimeout).Leave(ctx)
					var e *api.Error
					if errors.As(err, &e) && (e.Kind == api.NoAgent || e.Kind == api.UnknownOutcome) {
						return nil // the agent may end before it can answer
					}
					return err
				})
				if err != nil {
					l.s.record.violate("I13", "", "", "%s cannot leave: %v", n.name, err)
					return nil
				}
				if err := n.waitForEnd(stopTimeout); err != nil {
					l.s.record.violate("I13", "", "", "%s has left and does not end: %v", n.name, err)
					return nil
				}
				l.s.record.step("  %s has left", n.name)
				return l.startEmpty(n)
			}}
		}},
		{"snapshot", alone, 3, func(r *rand.Rand) act {
			number := r.IntN(nodeCount)
			return act{fmt.Sprintf("of n%d, restored elsewhere", number+1), func(ctx context.Context, l *load) error {
				return l.snapshot(ctx, l.s.nodes[number])
			}}
		}},
		{"restore", alone, 3, func(r *rand.Rand) act {
			number, by := r.IntN(nodeCount), r.IntN(nodeCount)
			return act{fmt.Sprintf("a table from a snapshot of n%d, through n%d", number+1, by+1),
				func(ctx context.Context, l *load) error {
					return l.restoreTable(ctx, l.s.nodes[number], l.s.nodes[by])
				}}
		}},
	}
}

// startEmpty empties the disk of a node that has ended, and starts the node.
func (l *load) startEmpty(n *node) error {
	if err := n.wipe(); err != nil {
		return err
	}
	l.s.record.step("  start %s with an empty disk", n.name)
	return n.start()
}

// save takes a snapshot through a node, with the command that an operator uses.
func (l *load) save(ctx context.Context, n *node) (file string, info snapshotInfo, err error) {
	file = filepath.Join(l.s.dir, "snapshot")
	out, err := exec.CommandContext(ctx, l.s.binary, "snapshot", "save", file, "--json", "--run-dir", n.runDir()).CombinedOutput()
	if err != nil {
		return file, info, fmt.Errorf("snapshot save at %s: %w: %s", n.name, err, out)
	}
	out, err = exec.CommandContext(ctx, l.s.binary, "snapshot", "inspect", file, "--json").Output()
	if err == nil {
		err = json.Unmarshal(out, &info)
	}
	if err != nil {
		l.s.record.violate("I9", "", "", "a snapshot that %s saved is not sound: %v", n.name, err)
	}
	return file, info, nil
}

type snapshotInfo struct {
	Index  uint64          `json:"index"`
	Tables []fsm.TableInfo `json:"tables"`
}

// snapshot checks I9: the tables in a snapshot equal those that the nodes had at the same versions, and a new agent that
// restores the snapshot has the same tables, apart from the temporary entries that have expired meanwhile.
func (l *load) snapshot(ctx context.Context, n *node) error {
	file, info, err := l.save(ctx, n)
	if err != nil {
		return err
	}
	l.digests.note(l.s.record, "a snapshot of "+n.name, info.Tables)
	scratch, err := l.s.scratch(ctx)
	if err != nil {
		return err
	}
	defer scratch.close()
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	saved, err := fsm.ReadSnapshot(bytes.NewReader(data))
	if err != nil {
		return err
	}
	api := scratch.admin(20 * time.Second)
	if _, err := api.RestoreSnapshot(ctx, bytes.NewReader(data), nil, false); err != nil {
		if ctx.Err() == nil {
			l.s.record.violate("I9", "", "", "a snapshot of %s cannot be restored: %v", n.name, err)
		}
		return nil
	}
	tables, err := api.Tables(ctx)
	if err != nil {
		return err
	}
	listedAt := time.Now()
	digests := map[string]string{}
	for _, t := range tables {
		digests[t.Name] = t.Digest
	}
	for _, t := range info.Tables {
		table, _ := saved.State.Table(t.Name)
		switch {
		case digests[t.Name] == t.Digest:
		case slices.Contains(digestsAfterExpiries(table, listedAt), digests[t.Name]):
			l.s.record.step("  entries of table %s have expired since the snapshot", t.Name)
		default:
			l.s.record.violate("I9", t.Name, "", "table %s has digest %s in a snapshot of %s at index %d, and %s where it was restored",
				t.Name, t.Digest, n.name, info.Index, digests[t.Name])
		}
	}
	l.s.record.checks.Add(int64(len(info.Tables)))
	return nil
}

// digestsAfterExpiries returns the digest that a table has after each expiry that is due by now.
func digestsAfterExpiries(table *fsm.Table, now time.Time) []string {
	var digests []string
	for _, due := range table.AnnotatedItems() {
		if !due.IsTemporary() || due.Expires.After(now) {
			continue
		}
		editor := table.EditItems()
		for key, item := range table.AnnotatedItems() {
			editor.Set(key, item.At(due.Expires))
		}
		digests = append(digests, editor.Table().Digest().String())
	}
	return digests
}

// scratch starts another agent, which forms a cluster alone.
func (s *site) scratch(ctx context.Context) (*node, error) {
	k := kit.NewThread()
	n := &node{name: "scratch", binary: s.binary, sandbox: k, dir: filepath.Join(s.dir, "scratch")}
	if err := errors.Join(os.RemoveAll(n.dir), os.MkdirAll(n.dir, 0o700)); err != nil {
		return nil, err
	}
	log, err := os.OpenFile(filepath.Join(s.logs, n.name+".log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	n.log = log
	n.clock.path = filepath.Join(n.dir, "clock")
	n.args = []string{"agent", "--config", os.DevNull, "--name", n.name, "--data-dir", n.dataDir(), "--run-dir", n.runDir(),
		"--http", "",
		"--bind", s.scratchBind, "--gossip", s.scratchGossip, "--bootstrap-expect", "1", "--secret-file", filepath.Join(s.dir, "secret"),
		"--approve-all-raft"}
	if err := errors.Join(n.clock.set(0), n.start()); err != nil {
		return nil, err
	}
	return n, until(ctx, 20*time.Second, func() error {
		st, err := n.status(ctx)
		if err == nil && (!st.Ready || st.State != "leader") {
			err = fmt.Errorf("scratch agent: %s %s", st.State, st.NotReady)
		}
		return err
	})
}

// restoreTable restores one table from a snapshot, and checks its entries on all nodes.
func (l *load) restoreTable(ctx context.Context, saver, restorer *node) error {
	api := restorer.admin(20 * time.Second)
	fill := func(word string) error {
		return importEntries(ctx, api, savedTable, func(emit func(key, value string)) {
			for i := range 50 {
				emit(fmt.Sprintf("photo-%02d", i), word)
			}
		})
	}
	if err := fill("to be kept"); err != nil {
		return err
	}
	if err := until(ctx, adminTimeout, func() error { // saver may apply the import later than restorer
		v, err := saver.admin(adminTimeout).Get(ctx, savedTable, []byte("photo-00"), true, true)
		if err == nil && string(v.Value) != "to be kept" {
			err = fmt.Errorf("%s has %q", saver.name, v.Value)
		}
		return err
	}); err != nil {
		return err
	}
	file, _, err := l.save(ctx, saver)
	if err == nil {
		err = fill("to be forgotten")
	}
	if err != nil {
		return err
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if _, err := api.RestoreSnapshot(ctx, bytes.NewReader(data), []string{savedTable}, false); err != nil {
		return fmt.Errorf("restore table %s: %w", savedTable, err)
	}
	for _, n := range l.s.nodes {
		v, err := n.admin(adminTimeout).Get(ctx, savedTable, []byte("photo-49"), true, true)
		if err != nil {
			return err
		}
		l.s.record.checks.Add(1)
		if string(v.Value) != "to be kept" {
			l.s.record.violate("I9", savedTable, "photo-49", "table %s was restored, and %s has %q there", savedTable, n.name, v.Value)
		}
	}
	return nil
}
