package mta_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/host/task"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
)

// A relay is a running Host with one instance.
type relay struct {
	t        *testing.T
	settings mta.Settings
	host     *mta.Host
	warnings *task.Warnings
}

// newRelay returns a relay with hosttest.SiteMainCF that has yet to start. It needs no Postfix.
func newRelay(t *testing.T) *relay {
	r := &relay{t: t, settings: mta.Settings{ConfigDir: t.TempDir(), DataDir: t.TempDir()}}
	r.write("main.cf", hosttest.SiteMainCF)
	r.write("master.cf", hosttest.SiteMasterCF)
	return r
}

// start starts a new Host, as a restart of the agent does.
func (r *relay) start() {
	host := &mta.Host{PollInterval: 20 * time.Millisecond}
	warnings := &task.Warnings{Logger: slog.New(slog.DiscardHandler)}
	host.Configure(r.settings)
	hosttest.RunJobs(r.t, func(ctx context.Context) { host.Run(ctx, warnings) })
	r.host = host
	r.warnings = warnings
}

func (r *relay) path(name string) string {
	return filepath.Join(r.settings.ConfigDir, name)
}

// write replaces a file atomically, so that the Host never sees a part of it.
func (r *relay) write(name, text string) {
	hosttest.WriteOldFile(r.t, r.path("new"), text, 0o644)
	if err := os.Rename(r.path("new"), r.path(name)); err != nil {
		r.t.Fatal(err)
	}
}

func (r *relay) remove(name string) {
	if err := os.Remove(r.path(name)); err != nil {
		r.t.Fatal(err)
	}
}

// lastGood returns the instance after a scan, and the fault of its files.
func (r *relay) lastGood() (*mta.Instance, error) {
	r.t.Helper()
	if err := r.host.Renew(r.t.Context()); err != nil {
		r.t.Fatal(err)
	}
	instances, _, fault := r.host.LastGood(r.t.Context(), mta.InUse, nil)
	if len(instances) != 1 {
		r.t.Fatalf("got %d instances, want 1; the fault is %v", len(instances), fault)
	}
	return instances[0], fault
}

// awaitWarning waits until the warnings contain a text, or until there are none if it is empty.
func (r *relay) awaitWarning(want string) {
	r.t.Helper()
	testkit.Eventually(r.t, "the warning", func() error {
		got := strings.Join(r.warnings.Texts(), "\n")
		if !strings.Contains(got, want) || want == "" && got != "" {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

func (r *relay) awaitSaved() {
	testkit.Eventually(r.t, "the saved snapshot", func() error {
		if saved, _ := filepath.Glob(filepath.Join(r.settings.DataDir, "*.json")); len(saved) == 0 {
			return errors.New("the data directory is empty")
		}
		return nil
	})
}

// TestHost_KeepsLastGood ensures that no fault of the files takes the configuration away, not even across a restart, and that the
// operator is warned until it is corrected.
func TestHost_KeepsLastGood(t *testing.T) {
	t.Parallel()
	const edited = "relay_domains = edited\n"
	faults := map[string]func(r *relay){
		"typo in main.cf":   func(r *relay) { r.write("main.cf", edited+"secret\n") },
		"bad expression":    func(r *relay) { r.write("main.cf", edited+"relayhost = ${secret\n") },
		"typo in master.cf": func(r *relay) { r.write("master.cf", "-o secret=unindented\n") },
		"missing main.cf":   func(r *relay) { r.remove("main.cf") },
		"missing master.cf": func(r *relay) { r.remove("master.cf") },
		"unreadable main.cf": func(r *relay) { // Not even root can read a link to itself.
			r.remove("main.cf")
			if err := os.Symlink("main.cf", r.path("main.cf")); err != nil {
				r.t.Fatal(err)
			}
		},
	}
	for name, cause := range faults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRelay(t)
			expectLastGood := func() {
				t.Helper()
				r.awaitWarning("uses the last good one")
				instance, fault := r.lastGood()
				if instance.Config.Value("relay_domains") != "proxy:raft:domains" || instance.Snapshot.MasterCF != hosttest.SiteMasterCF {
					t.Errorf("the last good snapshot is lost: %+v", instance.Snapshot.Files)
				}
				if fault == nil || strings.Contains(fault.Error(), "secret") {
					t.Errorf("the fault is %v", fault)
				}
			}
			r.start()
			r.awaitSaved()
			cause(r)
			expectLastGood()
			r.start()
			expectLastGood()

			r.write("master.cf", hosttest.SiteMasterCF)
			r.write("main.cf", edited)
			r.awaitWarning("")
			if instance, fault := r.lastGood(); fault != nil || instance.Config.Value("relay_domains") != "edited" {
				t.Errorf("the correction has no effect; the fault is %v", fault)
			}
		})
	}
}

// TestHost_NeverGood ensures that a typo in master.cf leaves the rest usable, and that a configuration which was never known is reported.
func TestHost_NeverGood(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	r.write("master.cf", hosttest.SiteMasterCF+"typo\n")
	r.start()
	r.awaitWarning("master.cf:12")
	if instance, _ := r.lastGood(); instance.Config.Transport("mailman") == nil {
		t.Error("the other services are lost")
	}

	r.remove("main.cf")
	r.settings.OwnSockets = true
	r.start()
	r.awaitWarning("the standby cannot answer")
}

// TestHost_DiagnosisSeesFault ensures that route and check get the present files, and not the last good ones.
func TestHost_DiagnosisSeesFault(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"main.cf", "master.cf"} {
		r := newRelay(t)
		r.start()
		r.lastGood()
		r.write(name, "typo\n")
		instance, err := r.host.Open(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if faults := instance.Config.Master().Faults(); len(faults) == 0 || !strings.Contains(faults[0].Message, name) {
			t.Errorf("after a typo in %s, the faults are %+v", name, faults)
		}
	}
}

// TestHost_RenewsOnlyAfterChange ensures that a snapshot is replaced exactly when one of the files changes that it was made from.
func TestHost_RenewsOnlyAfterChange(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	r.write("main.cf", "mydestination = $config_directory/outer\nvirtual_alias_maps = texthash:$config_directory/aliases\n")
	r.write("outer", "!"+r.path("inner")+" "+r.path("outer")+"\n")
	r.start()

	for name, isPart := range map[string]bool{"inner": true, "aliases": true, "master.cf": true, "transport": false} {
		before, _ := r.lastGood()
		changedCh := r.host.Changed()
		r.write(name, "# edited\n")
		after, _ := r.lastGood()
		if isNew := after.Config != before.Config; isNew != isPart {
			t.Errorf("after an edit of %s, the snapshot is new: %t", name, isNew)
		}
		select {
		case <-changedCh:
		default:
			if isPart {
				t.Errorf("the edit of %s is not announced", name)
			}
		}
	}
}
