package rollout_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"postraft/ops/adopt/internal/rollout"
)

// A server records the content of its file at each reload.
type server struct {
	t      *testing.T
	path   string // a symbolic link
	disk   *rollout.Disk
	events []string
}

func newServer(t *testing.T) *server {
	t.Helper()
	s := &server{t: t, path: filepath.Join(t.TempDir(), "main.cf")}
	if err := errors.Join(os.WriteFile(s.path+".real", []byte("0"), 0o600), os.Symlink(s.path+".real", s.path)); err != nil {
		t.Fatal(err)
	}
	s.disk = rollout.NewDisk(rollout.Files{s.path: []byte("0")})
	return s
}

func (s *server) stage(content string) rollout.Stage {
	return rollout.Stage{
		Name:  "write " + content,
		Files: rollout.Files{s.path: []byte(content)},
		Reload: func(ctx context.Context) error {
			text, err := os.ReadFile(s.path)
			s.events = append(s.events, string(text))
			return errors.Join(err, ctx.Err())
		},
	}
}

func (s *server) wantEvents(want string) {
	s.t.Helper()
	if got := strings.Join(s.events, " "); got != want {
		s.t.Errorf("events: %q, want %q", got, want)
	}
}

// TestRun_Interrupted ensures that the stages are undone in reverse order, and that links and modes are kept.
func TestRun_Interrupted(t *testing.T) {
	s := newServer(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	second := s.stage("2")
	second.Verify = func(context.Context) error {
		cancel()
		return ctx.Err()
	}
	second.DrainOnUndo = func(context.Context) error {
		s.events = append(s.events, "drain")
		return nil
	}

	err := rollout.Run(ctx, s.disk, []rollout.Stage{s.stage("1"), second, s.stage("3")}, func(string) {})
	if err == nil || !strings.Contains(err.Error(), "configuration was restored") {
		t.Errorf("error: %v", err)
	}
	s.wantEvents("1 2 1 drain 0")
	if _, err := os.Readlink(s.path); err != nil {
		t.Error(err)
	}
	for _, path := range []string{s.path, s.disk.Backups()[0]} {
		if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 {
			t.Errorf("%s: %v, %v", path, info, err)
		}
	}
}

// TestRun_ForeignChange ensures that a file that somebody else has changed is neither replaced nor restored.
func TestRun_ForeignChange(t *testing.T) {
	s := newServer(t)
	first := s.stage("1")
	first.Verify = func(context.Context) error { return os.WriteFile(s.path, []byte("foreign"), 0o600) }

	err := rollout.Run(t.Context(), s.disk, []rollout.Stage{first, s.stage("2")}, func(string) {})
	if err == nil || !strings.Contains(err.Error(), "NOT restored") {
		t.Errorf("error: %v", err)
	}
	if text, _ := os.ReadFile(s.path); string(text) != "foreign" {
		t.Errorf("the file has %q", text)
	}
}

// TestRun_HungServer ensures that all files are restored although the server no longer answers.
func TestRun_HungServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		hanging := s.stage("2")
		hanging.Reload = func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		err := rollout.Run(ctx, s.disk, []rollout.Stage{s.stage("1"), hanging}, func(string) {})
		if err == nil || !strings.Contains(err.Error(), "reloading them failed too") {
			t.Errorf("error: %v", err)
		}
		s.wantEvents("1 0")
	})
}

// TestRun_Recover ensures that a failed stage can replace the remaining ones, and that it is undone if one of those fails.
func TestRun_Recover(t *testing.T) {
	fail := func(context.Context) error { return errors.New("no answer") }
	for want, verifyOther := range map[string]func(context.Context) error{"1 other": nil, "1 other 1 0": fail} {
		s := newServer(t)
		other := s.stage("other")
		other.Verify = verifyOther
		first := s.stage("1")
		first.Verify = fail
		first.Recover = func(context.Context, error) ([]rollout.Stage, error) { return []rollout.Stage{other}, nil }

		err := rollout.Run(t.Context(), s.disk, []rollout.Stage{first, s.stage("2")}, func(string) {})
		if (err != nil) != (verifyOther != nil) {
			t.Errorf("%s: error %v", want, err)
		}
		s.wantEvents(want)
	}
}
