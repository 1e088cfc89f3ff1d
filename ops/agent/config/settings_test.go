package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/source"
)

// loaded parses a command line and loads the rest from an environment and the text of a file.
func loaded(t *testing.T, file string, environ []string, args ...string) (*Settings, string, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "postraft.cf")
	if err := os.WriteFile(path, []byte(file), 0o644); err != nil {
		t.Fatal(err)
	}
	s := New()
	if err := s.Flags.Parse(append([]string{"--config", path}, args...)); err != nil {
		return nil, path, err
	}
	return s, path, s.Load(environ)
}

// TestSettings_Precedence ensures that the command line comes before the environment, the environment before
// the file, and the file before the default, each for every kind of value.
func TestSettings_Precedence(t *testing.T) {
	const file = `# comment
voters = 3
name = file
join = a:1,
  b:2 c

max_staleness = 1m
nonvoter = yes
log_level = warn
proxy_read_maps =
  proxy:raft:a
  proxy:raft:b
`
	environ := []string{"POSTRAFT_NAME=env", "POSTRAFT_VOTERS=7", "POSTRAFT_JOIN=e1,e2", "HOME=/x"}
	text := func(s *Settings) string {
		return fmt.Sprintf("%v %v %v %v %v %v %v %v", s.Node.Voters, s.Node.Name, s.Node.Join, s.Node.MaxStaleness,
			s.Node.Nonvoter, s.reloadable.LogLevel,
			strings.Fields(s.reloadable.ReadMaps), s.Node.Bind)
	}
	for _, tt := range []struct {
		file    string
		environ []string
		args    []string
		want    string
	}{
		{"", nil, []string{"--name=h"}, "5 h [] 0s false INFO [] 0.0.0.0:7950"},
		{file, nil, nil, "3 file [a:1 b:2 c] 1m0s true WARN [proxy:raft:a proxy:raft:b] 0.0.0.0:7950"},
		{file, environ, nil, "7 env [e1 e2] 1m0s true WARN [proxy:raft:a proxy:raft:b] 0.0.0.0:7950"},
		{file, environ, []string{"--voters", "1", "--join", "x", "--join=y,z", "--nonvoter=no", "--bind", "127.0.0.1:1"},
			"1 env [x y z] 1m0s false WARN [proxy:raft:a proxy:raft:b] 127.0.0.1:1"},
		{file, nil, []string{"--nonvoter", "--log-level", "debug", "--max-staleness", "0"},
			"3 file [a:1 b:2 c] 0s true DEBUG [proxy:raft:a proxy:raft:b] 0.0.0.0:7950"},
	} {
		s, _, err := loaded(t, tt.file, tt.environ, tt.args...)
		if err != nil {
			t.Errorf("%v: %v", tt.args, err)
			continue
		}
		if got := text(s); got != tt.want {
			t.Errorf("%v\n got %s\nwant %s", tt.args, got, tt.want)
		}
	}
}

// TestSettings_Refused ensures that whatever is wrong is refused with the place where it was said.
func TestSettings_Refused(t *testing.T) {
	for _, tt := range []struct {
		file, environ string
		args          []string
		want          string
	}{
		{"voters = 3\n\n# x\nnosuch = 1\n", "", nil, `FILE line 4: unknown setting "nosuch"`},
		{"data-dir = /x\n", "", nil, `FILE line 1: unknown setting "data-dir"`},
		{"config = /x\n", "", nil, `FILE line 1: unknown setting "config"`},
		{"voters = 3\nvoters\n", "", nil, "FILE line 2: expected NAME = VALUE"},
		{" voters = 3\n", "", nil, "FILE line 1: expected NAME = VALUE"},
		{"\nvoters = 0\n", "", nil, "FILE line 2: voters = 0: want a number of at least 1"},
		{"bind = 7950\n", "", nil, "FILE line 1: bind = 7950: want ADDR:PORT"},
		{"bind = a b:7950\n", "", nil, "want an address or a host name"},
		{"gossip = 1.2.3.4:70000\n", "", nil, "want a port"},
		{"nonvoter = perhaps\n", "", nil, "FILE line 1: nonvoter = perhaps: want yes or no"},
		{"max_staleness = 10\n", "", nil, "want a duration"},
		{"heartbeat_timeout = 1ms\n", "", nil, "want a duration of at least 50ms"},
		{"log_level = loud\n", "", nil, "want debug, info, warn, error"},
		{"mail_version = new\n", "", nil, "want a version such as"},
		{"name = a/b\n", "", nil, "want 1 to 64"},
		{"run_dir = /" + strings.Repeat("x", 120) + "\n", "", nil, "would not fit"},
		// A bad value is refused even where another one is used.
		{"voters = many\n", "POSTRAFT_VOTERS=3", []string{"--voters", "3"}, "FILE line 1: voters = many"},
		{"", "POSTRAFT_VOTERS=many", nil, `environment variable POSTRAFT_VOTERS="many": want a number`},
		{"", "", []string{"--voters", "many"}, `invalid argument "many" for "--voters" flag: want a number of at least 1`},
		{"", "", []string{"--nosuch"}, "unknown flag: --nosuch"},
	} {
		_, path, err := loaded(t, tt.file, []string{tt.environ}, tt.args...)
		if err == nil || !strings.Contains(err.Error(), strings.Replace(tt.want, "FILE", path, 1)) {
			t.Errorf("%q %q %v\n got %v\nwant %s", tt.file, tt.environ, tt.args, err, tt.want)
		}
		var e *api.Error
		if len(tt.args) != 2 && len(tt.args) != 1 && (!errors.As(err, &e) || e.Kind != api.Config) {
			t.Errorf("%q: %#v is not a configuration error", tt.file, err)
		}
	}
}

// TestSettings_Warnings ensures that what is odd and harmless is told and does not end the start. A line that only repeats another is
// not worth a warning.
func TestSettings_Warnings(t *testing.T) {
	s, path, err := loaded(t, "voters = 3\nvoters = 4\nzone = a\nzone = a\n", []string{"POSTRAFT_SERVICE_HOST=10.0.0.1"})
	if err != nil {
		t.Fatal(err)
	}
	want := path + " line 2: voters overrides line 1, which has no effect; merge the two lines, or remove one|" +
		"environment variable POSTRAFT_SERVICE_HOST is not a setting of the agent"
	if got := strings.Join(s.warnings, "|"); got != want || s.Node.Voters != 4 {
		t.Errorf("got %s, %d voters, want %s", got, s.Node.Voters, want)
	}
}

// TestSettings_NoFile ensures that only a file that was asked for must be there.
func TestSettings_NoFile(t *testing.T) {
	s := New()
	if _, errs := s.readFile(DefaultFile); errs != nil {
		t.Errorf("default file that is not there: %v", errs)
	}
	if err := s.Load([]string{"POSTRAFT_CONFIG=/nonexistent/postraft.cf"}); err == nil {
		t.Error("named file that is not there: no error")
	}
}

// TestSettings_Reload ensures that a reload keeps the command line, sees the new file, and tells what needs a
// restart.
func TestSettings_Reload(t *testing.T) {
	s, path, err := loaded(t, "voters = 3\nlog_level = info\n", nil, "--name", "h", "--join", "a,b")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte("voters = 5\nlog_level = debug\nproxy_read_maps = proxy:raft:x\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	current := NewCurrent(s)
	next, err := current.Reread()
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprintf("%v %v %v %v %v", next.Node.Name, next.Node.Join, next.Node.Voters, next.reloadable.LogLevel,
		next.reloadable.ReadMaps); got != "h [a b] 5 DEBUG proxy:raft:x" {
		t.Errorf("got %s", got)
	}
	if got := fmt.Sprint(current.Accept(next)); got != "[voters]" {
		t.Errorf("settings that need a restart: %s, want [voters]", got)
	}
}

// TestSettings_Reloadable ensures that the settings that can be reloaded do not need a restart, and that all others do.
func TestSettings_Reloadable(t *testing.T) {
	s, path, err := loaded(t, "voters = 3\nalias = hash:/a=a\n", nil, "--name", "h", "--join", "a,b")
	if err != nil {
		t.Fatal(err)
	}
	const text = `voters = 5
log_level = debug
proxy_read_maps = proxy:raft:x
proxy_write_maps = proxy:raft:y
approve_all_raft = yes
postfix_config = /p
alias = hash:/b=b
`
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	current := NewCurrent(s)
	next, err := current.Reread()
	if err != nil {
		t.Fatal(err)
	}
	current.Accept(next)
	r := current.Reloadable()
	if got := fmt.Sprintf("%v %v %v %v %v %v", r.LogLevel, r.ReadMaps, r.WriteMaps, r.ApproveRaft, r.PostfixConfig,
		r.Aliases); got != "DEBUG proxy:raft:x proxy:raft:y true /p [{hash:/b b}]" {
		t.Errorf("taken over: %s", got)
	}
	if again, err := current.Reread(); err != nil || fmt.Sprint(current.Accept(again)) != "[voters]" || s.Node.Voters != 3 {
		t.Errorf("settings that need a restart: %v, voters %d, %v", current.Accept(again), s.Node.Voters, err)
	}
}

// TestExamples_Parse ensures that the example configurations are ones.
func TestExamples_Parse(t *testing.T) {
	dist := filepath.Join("..", "..", "dist")
	s := New()
	if _, errs := s.readFile(filepath.Join(dist, "postraft.cf.example")); errs != nil {
		t.Error(errs)
	}
	for _, name := range []string{"main.cf.example", "master.cf.example"} {
		f, err := os.Open(filepath.Join(dist, "postfix", name))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		lines := 0
		for line, err := range dict.LogicalLines(f) {
			if err != nil || line.Orphan {
				t.Errorf("%s line %d: %v", name, line.Line, err)
			}
			if !line.Comment {
				lines++
			}
		}
		if lines == 0 {
			t.Errorf("%s holds no lines", name)
		}
	}
}

// TestSettings_ImportedFiles ensures that each file that fills a raft table is listed under the path that main.cf has for it.
func TestSettings_ImportedFiles(t *testing.T) {
	s, _, err := loaded(t, "watch_file = text=/etc/postfix/a, indexed=hash:/etc/postfix/b\n"+
		"source = own=mysql:/etc/postfix/c.cf, derived=ldap:/etc/postfix/d.cf"+source.CopySuffix+", program=command:/usr/bin/e\n", nil)
	if err != nil {
		t.Fatal(err)
	}
	const want = "[{text /etc/postfix/a} {indexed /etc/postfix/b} {own /etc/postfix/c.cf} {derived /etc/postfix/d.cf}]"
	if got := fmt.Sprint(s.reloadable.ImportedFiles()); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
