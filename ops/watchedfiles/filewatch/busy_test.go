package filewatch

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/host/task"
	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// A site has a watched file and a real node. The test polls by hand, so one poll stands for one second.
type site struct {
	*Watcher
	t    *testing.T
	node tables.Node
}

// noSources stands for a cluster without sources. The real ones would bring in all database drivers, which take long to compile.
type noSources struct {
	service.Sources // A watched file needs none of the other methods.
}

func (noSources) SourceOf(string) (api.SourceState, bool) {
	return api.SourceState{}, false
}

// newSites returns a function that adds a watched file to one node.
func newSites(t *testing.T) func(t *testing.T, fileName string) *site {
	node := opstest.NewNode(t, nil)
	logger := slog.New(slog.DiscardHandler)
	svc := service.New(service.Config{Node: node.Node, Sources: noSources{}, Logger: logger})
	return func(t *testing.T, fileName string) *site {
		return &site{t: t, node: node, Watcher: &Watcher{
			Table:    strings.NewReplacer("/", ".", "#", ".").Replace(t.Name()),
			Path:     filepath.Join(t.TempDir(), fileName),
			To:       svc.Session(auth.Job()),
			Logger:   logger,
			Warnings: &task.Warnings{Logger: logger},
		}}
	}
}

func (s *site) wait(polls int) {
	for range polls {
		s.poll(s.t.Context())
	}
}

func (s *site) write(flags int, text string) {
	s.t.Helper()
	writeFile(s.t, s.Path, flags, text)
}

func writeFile(t *testing.T, path string, flags int, text string) {
	t.Helper()
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|flags, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if _, err := file.WriteString(text); err != nil {
		t.Fatal(err)
	}
}

// replaceFile renames a new file into place.
func replaceFile(t *testing.T, path, text string) {
	t.Helper()
	writeFile(t, path+".new", os.O_TRUNC, text)
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}

// settle replaces the file, and lets the watcher import it.
func (s *site) settle(text string) {
	s.write(os.O_TRUNC, text)
	s.wait(1 + pollsUntilStable)
}

// content returns the entries of the table as one text, or "no table".
func (s *site) content() string {
	table, exists := s.node.FSM().State().Table(s.Table)
	if !exists {
		return "no table"
	}
	return textOf(table.All())
}

func (s *site) has(text string) bool {
	return strings.Contains(s.content(), text)
}

func (s *site) warning() string {
	return strings.Join(s.Warnings.Texts(), "\n")
}

// bans returns the lines that ban the addresses from first to last.
func bans(first, last int) string {
	var text strings.Builder
	for i := first; i <= last; i++ {
		fmt.Fprintf(&text, "192.0.2.%d REJECT\n", i)
	}
	return text.String()
}

// TestWatcher_BusyFile ensures that a file which never rests is imported within a bounded time, and that one which is being
// written slowly is not.
func TestWatcher_BusyFile(t *testing.T) {
	newSite := newSites(t) // The subtests are not parallel, because a child process of another test could inherit an open file.

	for _, typ := range []string{dict.TypeHash, dict.TypeCIDR} {
		t.Run("appended-"+typ, func(t *testing.T) {
			s := newSite(t, "bans")
			s.Type = typ
			s.write(os.O_TRUNC, bans(1, 10))
			next := 11
			attack := func(polls int) {
				for range polls / 2 {
					s.write(os.O_APPEND, bans(next, next))
					next++
					s.wait(2)
				}
			}
			attack(pollsPerSample)
			if !s.has("192.0.2.11") || s.warning() != "" {
				t.Fatalf("table: %s; warning: %s", s.content(), s.warning())
			}

			s.write(os.O_TRUNC, bans(1, 4)+bans(6, next-1))
			attack(2 * pollsPerSample)
			if s.has("192.0.2.5") || !s.has(fmt.Sprint("192.0.2.", next-1)) {
				t.Errorf("after an unban: %s", s.content())
			}
		})

		for _, firstChunk := range []int{1, 60} {
			t.Run(fmt.Sprint("rewritten-", typ, firstChunk), func(t *testing.T) {
				s := newSite(t, "bans")
				s.Type = typ
				s.settle(bans(1, 100))
				before := s.content()
				for range 2 {
					s.write(os.O_TRUNC, "# again\n"+bans(1, firstChunk))
					for i := firstChunk + 1; i < 100; i++ {
						s.write(os.O_APPEND, bans(i, i))
						s.wait(1)
						if s.content() != before {
							t.Fatalf("after line %d: %s", i, s.content())
						}
					}
				}
				s.write(os.O_APPEND, bans(100, 101))
				s.wait(1 + pollsUntilStable)
				if !s.has("192.0.2.101") || s.warning() != "" {
					t.Errorf("table: %s; warning: %s", s.content(), s.warning())
				}
			})
		}
	}

	t.Run("created-slowly", func(t *testing.T) {
		s := newSite(t, "bans")
		s.wait(1)
		for i := 1; !s.has("192.0.2.1="); i++ {
			s.write(os.O_APPEND, bans(i, i))
			s.wait(1)
			isDue := i >= pollsPerSample*(1+confirmationsOfRewrite)
			if s.has("192.0.2.1=") != isDue || i == 30 && !strings.Contains(s.warning(), "keeps changing") {
				t.Fatalf("after %d polls: %s; warning: %s", i, s.content(), s.warning())
			}
		}
	})

	t.Run("partial-line", func(t *testing.T) {
		s := newSite(t, "bans")
		s.settle(bans(1, 1))
		s.write(os.O_APPEND, "192.0.2.2 REJ")
		for range 3 * pollsPerSample {
			s.write(os.O_APPEND, "E")
			s.wait(1)
		}
		if s.has("192.0.2.2") || !strings.Contains(s.warning(), "newline") {
			t.Errorf("table: %s; warning: %s", s.content(), s.warning())
		}
	})
}

// TestWatcher_LastEntry ensures that the advice for a file whose last entry is gone helps, and does so promptly.
func TestWatcher_LastEntry(t *testing.T) {
	newSite := newSites(t)
	for _, rest := range []string{"# no bans\n", ""} {
		t.Run("", func(t *testing.T) {
			s := newSite(t, "bans")
			s.settle(bans(1, 1))
			s.settle(rest)
			advice := []string{"table set " + s.Table + " --max-removal 100%", "table import " + s.Table + " "}
			isMissing := func(text string) bool { return !strings.Contains(s.warning(), text) }
			if !s.has("192.0.2.1") || slices.ContainsFunc(advice, isMissing) {
				t.Fatalf("table: %s; warning: %s", s.content(), s.warning())
			}

			opstest.Alter(t, s.node, &fsm.Set{Table: s.Table, Change: dict.SettingsChange{MaxRemoval: new(100)}})
			s.wait(pollsPerTableCheck)
			if s.content() != "" || s.warning() != "" {
				t.Errorf("table: %s; warning: %s", s.content(), s.warning())
			}
		})
	}
}

// TestWatcher_CSV ensures that a watched file may be CSV, and that the advice for an ambiguous one names the setting.
func TestWatcher_CSV(t *testing.T) {
	s := newSites(t)(t, "staff.CSV")
	s.settle("Alias;Target\r\ninfo@x;ann@x\r\n")
	if s.content() != "info@x=ann@x " {
		t.Errorf("table: %s; warning: %s", s.content(), s.warning())
	}

	const export = "DisplayName,PrimarySmtpAddress\nInfo Desk,info@x\n"
	s.settle(export)
	if want := "watch_option = " + s.Table + ":columns=PrimarySmtpAddress"; !strings.Contains(s.warning(), want) {
		t.Errorf("warning: %s", s.warning())
	}
	if err := s.Format.Set("columns", "PrimarySmtpAddress"); err != nil {
		t.Fatal(err)
	}
	s.settle(export + "\n")
	if s.content() != "info@x=OK " || s.warning() != "" {
		t.Errorf("table: %s; warning: %s", s.content(), s.warning())
	}
}
