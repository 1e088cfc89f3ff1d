package tables

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/fsm"
)

// stranger is a user ID and a group ID that are not those of the test.
const stranger = 12345

// A fileCommand is a command that writes a file.
type fileCommand struct {
	args     func(path string) []string
	previous string                    // content that the command is willing to replace
	isWhole  func(content []byte) bool // whether the command has written all of its result
	creates  bool                      // it accepts a path that does not exist
	streams  bool                      // it accepts a pipe or a device
}

// fileCommands returns the commands that write a file which the operator names. The name must be that of the only table.
func fileCommands(t *testing.T) map[string]fileCommand {
	return map[string]fileCommand{
		"snapshot save": {
			args:     func(path string) []string { return []string{"snapshot", "save", path} },
			previous: "an earlier backup",
			isWhole: func(content []byte) bool {
				snapshot, err := fsm.ReadSnapshot(bytes.NewReader(content))
				return err == nil && len(snapshot.State.Tables()) == 1
			},
			creates: true,
			streams: true,
		},
		"table export --all": {
			args:     func(path string) []string { return []string{"table", "export", "--all", filepath.Dir(path)} },
			previous: "old@example.com ann@example.org\n",
			isWhole: func(content []byte) bool {
				return bytes.HasSuffix(content, []byte("ann@example.org, bob@example.org\n"))
			},
			creates: true,
		},
		"keygen --add": {
			args:     func(path string) []string { return []string{"keygen", "--add", path} },
			previous: trust.NewSecret() + "\n",
			isWhole:  func(content []byte) bool { return len(content) == 2*len(trust.NewSecret()+"\n") },
		},
		"init": {
			args: func(path string) []string {
				dir := kit.ShortDir(t)
				return []string{"init", "--no-start", "--config", path, "--name", "mx1", "--run-dir", filepath.Join(dir, "run"),
					"--data-dir", filepath.Join(dir, "data"), "--secret-file", filepath.Join(dir, "secret"),
					"--bind", testkit.FreePort(t), "--gossip", testkit.FreePort(t), "--http", ""}
			},
			isWhole: func(content []byte) bool { return bytes.Contains(content, []byte("name = mx1\n")) },
			creates: true,
		},
	}
}

// A writeTrial takes one command through one kind of target.
type writeTrial struct {
	*testing.T
	fileCommand
	cli  clitest.CLI
	path string // what the command is told to write
}

// run runs the command, and checks whether it succeeds.
func (w writeTrial) run(succeeds bool) {
	w.Helper()
	before, _ := os.ReadDir(filepath.Dir(w.path))
	result := w.cli.Run(w.args(w.path)...)
	if (result.Code == cli.ExitOK) != succeeds || result.Code == cli.ExitSoftware {
		w.Fatalf("exit %d, want success: %t: %s", result.Code, succeeds, result.Err)
	}
	after, _ := os.ReadDir(filepath.Dir(w.path))
	if len(after) > max(len(before), 1) {
		w.Errorf("the directory had %v, and has %v", before, after)
	}
}

// writePrevious creates a file with the previous content, and with permissions that no command would choose.
func (w writeTrial) writePrevious(path string) fs.FileInfo {
	clitest.WriteFile(w.T, path, []byte(w.previous))
	kit.Must(w, os.Chmod(path, 0o750))
	if os.Geteuid() == 0 {
		kit.Must(w, os.Chown(path, stranger, stranger))
	}
	info, err := os.Stat(path)
	kit.Must(w, err)
	return info
}

func (w writeTrial) wantReplaced(path string, before fs.FileInfo) {
	w.Helper()
	w.wantWhole(clitest.ReadFile(w.T, path))
	after, err := os.Stat(path)
	kit.Must(w, err)
	describe := func(info fs.FileInfo) string {
		stat := info.Sys().(*syscall.Stat_t)
		return fmt.Sprint(info.Mode(), stat.Uid, stat.Gid)
	}
	if describe(after) != describe(before) {
		w.Errorf("the mode and the owner were %s, and are %s", describe(before), describe(after))
	}
}

func (w writeTrial) wantWhole(content []byte) {
	w.Helper()
	if !w.isWhole(content) {
		w.Errorf("exit 0, but the result is %q", content)
	}
}

func (w writeTrial) wantIntact(path string) {
	w.Helper()
	if content := clitest.ReadFile(w.T, path); string(content) != w.previous {
		w.Errorf("the command has failed, and the file has %q", content)
	}
}

func (w writeTrial) wantType(fileType fs.FileMode) {
	w.Helper()
	if info, err := os.Lstat(w.path); err != nil || info.Mode().Type() != fileType {
		w.Errorf("the path is no longer of type %v: %v, %v", fileType, info, err)
	}
}

// makeDevice creates a memory device with this minor number at the path.
func (w writeTrial) makeDevice(minor uint32) {
	if err := unix.Mknod(w.path, unix.S_IFCHR|0o600, int(unix.Mkdev(1, minor))); err != nil {
		w.Skipf("this user cannot create devices: %v", err)
	}
	device, err := os.OpenFile(w.path, os.O_WRONLY, 0)
	if err != nil {
		w.Skipf("this file system does not allow devices: %v", err)
	}
	device.Close()
}

// writeTargets returns a function for each kind of target, which sets it up, runs the command and checks the outcome.
func writeTargets() map[string]func(w writeTrial) {
	const nullDevice, fullDevice = 3, 7
	return map[string]func(w writeTrial){
		"new file": func(w writeTrial) {
			w.run(w.creates)
			if w.creates {
				w.wantWhole(clitest.ReadFile(w.T, w.path))
			}
		},
		"existing file": func(w writeTrial) {
			before := w.writePrevious(w.path)
			w.run(true)
			w.wantReplaced(w.path, before)
		},
		"link": func(w writeTrial) {
			target := filepath.Join(w.TempDir(), "target")
			before := w.writePrevious(target)
			kit.Must(w, os.Symlink(target, w.path))
			w.run(true)
			w.wantReplaced(target, before)
			w.wantType(fs.ModeSymlink)
		},
		"link of another user": func(w writeTrial) {
			if os.Geteuid() != 0 {
				w.Skip("needs root")
			}
			target := filepath.Join(w.TempDir(), "target")
			w.writePrevious(target)
			kit.Must(w, os.Symlink(target, w.path))
			kit.Must(w, os.Lchown(w.path, stranger, stranger))
			w.run(false)
			w.wantIntact(target)
			w.wantType(fs.ModeSymlink)
		},
		"pipe": func(w writeTrial) {
			kit.Must(w, unix.Mkfifo(w.path, 0o600))
			reader, err := os.OpenFile(w.path, os.O_RDONLY|unix.O_NONBLOCK, 0)
			kit.Must(w, err)
			defer reader.Close()
			w.run(w.streams) // The result fits into the buffer of the pipe.
			w.wantType(fs.ModeNamedPipe)
			if w.streams {
				content, err := io.ReadAll(reader)
				kit.Must(w, err)
				w.wantWhole(content)
			}
		},
		"device": func(w writeTrial) {
			w.makeDevice(nullDevice)
			w.run(w.streams)
			w.wantType(fs.ModeDevice | fs.ModeCharDevice)
		},
		"full device": func(w writeTrial) {
			w.makeDevice(fullDevice)
			w.run(false)
			w.wantType(fs.ModeDevice | fs.ModeCharDevice)
		},
		"terminal": func(w writeTrial) {
			terminal := clitest.OpenTerminal(w.T)
			kit.Must(w, os.Symlink(terminal.Program.Name(), w.path))
			w.run(false)
			w.wantType(fs.ModeSymlink)
			if shown := terminal.Close(); shown != "" {
				w.Errorf("the terminal shows %q", shown)
			}
		},
		"full disk": func(w writeTrial) {
			disk := testkit.SmallDisk(w, 64<<10)
			w.path = filepath.Join(disk, filepath.Base(w.path))
			w.writePrevious(w.path)
			testkit.FillDisk(w, filepath.Join(disk, ".ballast"))
			w.run(false)
			w.wantIntact(w.path)
		},
	}
}

// TestWriters_EveryTarget ensures that exit code 0 always means that the result reads back whole, and that the earlier file is
// intact otherwise.
func TestWriters_EveryTarget(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	n.RunIn("info@example.com ann@example.org, bob@example.org\n", "table", "import", "virtual", "-")
	for commandName, command := range fileCommands(t) {
		for targetName, try := range writeTargets() {
			t.Run(commandName+"/"+targetName, func(t *testing.T) {
				try(writeTrial{T: t, fileCommand: command, cli: n.In(t), path: filepath.Join(kit.ShortDir(t), "virtual")})
			})
		}
	}
}

// TestSnapshotSave_StandardOutput ensures that standard output gets the snapshot and nothing else, by whatever name, unless it is
// a terminal.
func TestSnapshotSave_StandardOutput(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t) // An empty cluster causes a warning, which must stay out of the snapshot too.
	dir := t.TempDir()
	for _, isNamed := range []bool{false, true} {
		out, err := os.Create(filepath.Join(dir, "redirected"))
		kit.Must(t, err)
		defer out.Close()
		name := "-"
		if isNamed {
			name = filepath.Join(dir, "stdout")
			kit.Must(t, os.Symlink(fmt.Sprint("/proc/self/fd/", out.Fd()), name))
		}
		code := cli.Run(t.Context(), []string{"--run-dir", n.RunDir, "snapshot", "save", name}, cli.Config{Stdout: out, Stderr: out})
		if code != cli.ExitOK {
			t.Fatalf("%s: exit %d: %q", name, code, clitest.ReadFile(t, out.Name()))
		}
		n.OK("snapshot", "inspect", out.Name())
	}

	r := n.RunOnTerminal("", "snapshot", "save", "-")
	if r.Code != cli.ExitUsage || strings.Count(r.Out, "\n") != 1 || !strings.Contains(r.Out, "not written to a terminal") {
		t.Errorf("on a terminal: %+v", r)
	}
}
