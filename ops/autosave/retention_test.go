package autosave_test

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"postraft/ops/autosave"
	"postraft/ops/host/task"
)

func newHourlySaver(t *testing.T, node autosave.Source, keep int) *autosave.Saver {
	logger := slog.New(slog.DiscardHandler)
	return &autosave.Saver{Dir: t.TempDir(), Every: time.Hour, Keep: keep, Source: node, Logger: logger, Warnings: &task.Warnings{Logger: logger}}
}

// start runs a saver until the test ends.
func start(t *testing.T, saver *autosave.Saver) {
	var running sync.WaitGroup
	running.Go(func() { saver.Run(t.Context()) })
	t.Cleanup(running.Wait)
}

func snapshotsOf(saver *autosave.Saver) []string {
	files, _ := filepath.Glob(filepath.Join(saver.Dir, "*.snapshot"))
	return files
}

// TestAutoSnapshots_Retention ensures that bans displace neither the newest snapshot nor those of earlier permanent entries.
func TestAutoSnapshots_Retention(t *testing.T) {
	for _, test := range []struct {
		hours string // what happens in each hour: a permanent change, or a ban
		keep  int
		want  []string // the hours whose snapshots remain
	}{
		{hours: "ppppp", keep: 3, want: []string{"3", "4", "5"}},
		{hours: "ppbbbbbbb", keep: 4, want: []string{"1", "2", "8", "9"}},
		{hours: "pbbpbbpbb", keep: 3, want: []string{"1", "4", "9"}},
		{hours: "ppbbb", keep: 2, want: []string{"1", "5"}},
		{hours: "ppbbb", keep: 1, want: []string{"5"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			node := &source{}
			saver := newHourlySaver(t, node, test.keep)
			start(t, saver)
			for _, event := range test.hours {
				node.set(func(s *source) {
					s.ready = true
					s.version++
					if event == 'b' {
						s.bans++
					}
				})
				time.Sleep(time.Hour + 2*time.Minute + 7*time.Second) // No change coincides with a check.
			}
			var got []string
			for _, file := range snapshotsOf(saver) {
				got = append(got, strings.Split(filepath.Base(file), "-")[2])
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("%s with keep %d: the versions %v remain, want %v", test.hours, test.keep, got, test.want)
			}
		})
	}
}

// TestAutoSnapshots_Group ensures that snapshots are private by default, and that a named group can read old and new ones.
func TestAutoSnapshots_Group(t *testing.T) {
	gid := os.Getegid()
	if os.Geteuid() == 0 {
		gid = 12345
	}
	for _, test := range []struct {
		name    string
		group   string
		dirMode fs.FileMode
		want    fs.FileMode
		warning string
	}{
		{name: "default", dirMode: 0o750 | fs.ModeSetgid, want: 0o600},
		{name: "group", group: strconv.Itoa(gid), dirMode: 0o750 | fs.ModeSetgid, want: 0o640},
		{name: "closed directory", group: strconv.Itoa(gid), dirMode: 0o700, want: 0o640, warning: "chmod 2750"},
		{name: "unknown group", group: "no-such-group", dirMode: 0o750, want: 0o600, warning: "create the group"},
	} {
		synctest.Test(t, func(t *testing.T) {
			saver := newHourlySaver(t, &source{ready: true, version: 2}, 2)
			saver.Group = test.group
			older := filepath.Join(saver.Dir, "postraft-19990101T000000Z-1.snapshot")
			if err := errors.Join(os.WriteFile(older, nil, 0o600), os.Chown(saver.Dir, -1, gid), os.Chmod(saver.Dir, test.dirMode)); err != nil {
				t.Fatal(err)
			}
			start(t, saver)
			time.Sleep(time.Second)

			files := snapshotsOf(saver)
			if len(files) != 2 {
				t.Errorf("%s: the snapshots are %v", test.name, files)
			}
			for _, file := range files {
				info, err := os.Stat(file)
				if err != nil {
					t.Fatal(err)
				}
				group := int(info.Sys().(*syscall.Stat_t).Gid)
				if info.Mode() != test.want || test.want == 0o640 && group != gid {
					t.Errorf("%s: %s has mode %v and group %d", test.name, file, info.Mode(), group)
				}
			}
			warnings := saver.Warnings.List()
			if (len(warnings) > 0) != (test.warning != "") || !strings.Contains(fmt.Sprint(warnings), test.warning) {
				t.Errorf("%s: the warnings are %v, want %q", test.name, warnings, test.warning)
			}
		})
	}
}
