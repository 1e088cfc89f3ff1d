package kit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"postraft/dict/base/testkit"
)

// A Postfix is a private instance of the genuine Postfix. Its directory has:
//
//	etc   the configuration
//	q     the queue
//	d     the data directory
//	sbin  the daemons, including the front end
//	log   the mail log
type Postfix struct {
	Dir    string
	Thread *Thread // starts master(8); may be nil

	t testing.TB
}

// NewPostfix returns an instance without main.cf and master.cf. It skips a test that cannot run one.
func NewPostfix(t testing.TB) *Postfix {
	t.Helper()
	NeedPostfix(t)
	return NewPostfixIn(t, ShortDir(t), Program(t, "postraft-proxymap"))
}

// NewPostfixIn is like NewPostfix, with an empty directory and the program of the front end. It needs root and Postfix.
func NewPostfixIn(t testing.TB, dir, frontEnd string) *Postfix {
	t.Helper()
	dir, err := filepath.EvalSymlinks(dir) // Processes are recognized by their directory, which the kernel has resolved.
	Must(t, err)

	p := &Postfix{Dir: dir, t: t}
	p.makeDirectories()
	p.installDaemons()
	CopyProgram(t, frontEnd, p.Path("sbin/postraft_proxymap"))
	p.ClearLog()
	t.Cleanup(p.discard)
	return p
}

// makeDirectories does in a millisecond what "postfix start" needs hundreds of programs for.
func (p *Postfix) makeDirectories() {
	for _, name := range []string{"etc", "q", "q/pid"} {
		p.Mkdir(name, "root", 0o755)
	}
	p.Mkdir("d", "postfix", 0o700)
	for name := range strings.FieldsSeq("active bounce corrupt defer deferred flush hold incoming private saved trace") {
		p.Mkdir("q/"+name, "postfix", 0o700)
	}

	postdrop, err := user.LookupGroup("postdrop")
	Must(p.t, err)
	gid, err := strconv.Atoi(postdrop.Gid)
	Must(p.t, err)
	for name, mode := range map[string]fs.FileMode{"q/public": 0o710, "q/maildrop": 0o730} {
		p.Mkdir(name, "postfix", mode)
		Must(p.t, os.Chown(p.Path(name), -1, gid))
	}
}

// installDaemons copies the daemons, because "postfix check" warns about symbolic links.
func (p *Postfix) installDaemons() {
	p.Mkdir("sbin", "root", 0o755)
	daemons, err := filepath.Glob(filepath.Join(daemonDirectory(p.t), "*"))
	Must(p.t, err)
	for _, daemon := range daemons {
		info, err := os.Stat(daemon)
		Must(p.t, err)
		isInstalledFrontEnd := strings.HasPrefix(filepath.Base(daemon), "postraft")
		if !info.IsDir() && !isInstalledFrontEnd {
			CopyProgram(p.t, daemon, p.Path("sbin/"+filepath.Base(daemon)))
		}
	}
}

// ReportTo makes later failures those of another test, such as a subtest that uses its parent's instance.
func (p *Postfix) ReportTo(t testing.TB) {
	p.t = t
}

// Mkdir creates a directory in the instance, for a user.
func (p *Postfix) Mkdir(name, owner string, mode fs.FileMode) {
	p.t.Helper()
	Must(p.t, os.MkdirAll(p.Path(name), mode))
	Must(p.t, os.Chmod(p.Path(name), mode))
	LookupAccount(p.t, owner).Own(p.t, p.Path(name))
}

// Path returns the path of a file in the instance.
func (p *Postfix) Path(name string) string {
	return filepath.Join(p.Dir, name)
}

// Config returns the configuration directory.
func (p *Postfix) Config() string {
	return p.Path("etc")
}

// File returns the path of a file in the configuration directory.
func (p *Postfix) File(name string) string {
	return filepath.Join(p.Config(), name)
}

// BaseSettings returns the lines with which main.cf must begin.
func (p *Postfix) BaseSettings() string {
	return installationSettings() +
		"queue_directory = " + p.Path("q") + "\n" +
		"data_directory = " + p.Path("d") + "\n" +
		"daemon_directory = " + p.Path("sbin") + "\n" +
		"maillog_file = " + p.Path("log") + "\n" +
		"maillog_file_prefixes = " + filepath.Dir(p.Dir) + "\n"
}

// Write writes a file in the configuration directory, and returns its path.
func (p *Postfix) Write(name, text string) string {
	p.t.Helper()
	path := p.File(name)
	WriteSettled(p.t, path, text)
	return path
}

// Read returns the text of a file in the configuration directory.
func (p *Postfix) Read(name string) string {
	p.t.Helper()
	return ReadText(p.t, p.File(name))
}

// Start starts an instance that has to work. Its services accept connections when Start returns.
func (p *Postfix) Start() {
	p.t.Helper()
	p.CheckSettings()
	Must(p.t, p.TryStart())
}

// CheckSettings fails the test if the configuration sets a parameter that nothing uses.
func (p *Postfix) CheckSettings() {
	p.t.Helper()
	if out, _ := p.Command("postconf", "-n"); strings.Contains(out, "unused parameter") {
		p.t.Errorf("postconf says:\n%s", out)
	}
}

// TryStart starts master(8) without the slow checks of postfix(1). It returns when master(8) listens on all its sockets, or has
// failed.
func (p *Postfix) TryStart() error {
	master := exec.Command(p.Path("sbin/master"), "-c", p.Config(), "-w")
	if err := p.Thread.Do(master.Run); err != nil {
		return fmt.Errorf("start master(8): %w", err)
	}
	return nil
}

// Restart kills the instance and starts it again. Unlike a reload, that leaves no daemon that hangs, or that still avoids an SQL server
// after a failure.
func (p *Postfix) Restart() {
	p.t.Helper()
	p.Kill()
	Must(p.t, p.TryStart())
}

// Reload runs "postfix reload", which only sends a signal to master(8). AwaitExit waits until daemons have obeyed it.
func (p *Postfix) Reload() {
	p.t.Helper()
	p.Control("reload")
}

// Control runs postfix(1). The command must not complain about a setting, because cron would mail each such line.
func (p *Postfix) Control(verb string) {
	p.t.Helper()
	out, code := p.Command("postfix", verb)
	if code != 0 {
		p.t.Fatalf("postfix %s: exit code %d\n%s", verb, code, out)
	}
	if strings.Contains(out, "unused parameter") {
		p.t.Errorf("postfix %s says:\n%s", verb, out)
	}
}

// Command runs one of Postfix's commands for this instance. See the function Command for the results.
func (p *Postfix) Command(name string, args ...string) (output string, code int) {
	p.t.Helper()
	return Command(p.t, "", PostfixCommand(name), slices.Concat([]string{"-c", p.Config()}, args)...)
}

// MustRun is like Command, for a command that has to succeed.
func (p *Postfix) MustRun(name string, args ...string) {
	p.t.Helper()
	if out, code := p.Command(name, args...); code != 0 {
		p.t.Fatalf("%s %s: exit code %d\n%s", name, strings.Join(args, " "), code, out)
	}
}

// Proxymap returns a client of one of the instance's private services.
func (p *Postfix) Proxymap(service string) *Proxymap {
	p.t.Helper()
	return NewStockProxymap(p.t, p.Path("q/private/"+service))
}

// Kill ends all processes of the instance, and waits for that. Postfix shares its ports with SO_REUSEPORT, so a remaining smtpd(8)
// would take connections from the next instance.
func (p *Postfix) Kill() {
	p.t.Helper()
	testkit.Eventually(p.t, "the end of Postfix", func() error {
		remaining := p.processes("cwd", p.Path("q"))
		for _, pid := range remaining {
			syscall.Kill(pid, syscall.SIGKILL)
		}
		if len(remaining) > 0 {
			return fmt.Errorf("the processes %v remain", remaining)
		}
		return nil
	})
}

func (p *Postfix) discard() {
	if p.t.Failed() {
		lines := strings.SplitAfter(p.Log(), "\n")
		p.t.Logf("the end of the mail log:\n%s", strings.Join(lines[max(0, len(lines)-120):], ""))
	}
	p.Kill()
}

// Daemons returns the IDs of the instance's processes that run a program, such as "smtpd".
func (p *Postfix) Daemons(program string) []int {
	return p.processes("exe", p.Path("sbin/"+program))
}

// processes returns the IDs of the processes whose link in /proc leads to a file.
func (p *Postfix) processes(link, target string) []int {
	entries, err := os.ReadDir("/proc")
	Must(p.t, err)
	var pids []int
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err == nil && leadsTo(filepath.Join("/proc", entry.Name(), link), target) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// leadsTo reports whether a link in /proc leads to a file. The path alone does not tell, because an instance in another mount namespace
// may have the same one. The path is still compared first, because the file system of another test may hang.
func leadsTo(link, target string) bool {
	path, err := os.Readlink(link)
	// If the test runs in a chroot, the links of a process with mounts of its own begin with the path of that root.
	if err != nil || !strings.HasSuffix(path, target) {
		return false
	}
	found, err := os.Stat(link)
	if err != nil {
		return false // The process has exited.
	}
	wanted, err := os.Stat(target)
	return err == nil && os.SameFile(found, wanted)
}

// QueueFiles returns the paths of the files in some queues.
func (p *Postfix) QueueFiles(queues ...string) []string {
	var files []string
	for _, queue := range queues {
		err := filepath.WalkDir(p.Path("q/"+queue), func(path string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() {
				files = append(files, path)
			}
			if errors.Is(err, fs.ErrNotExist) { // Postfix has removed it meanwhile.
				return nil
			}
			return err
		})
		Must(p.t, err)
	}
	return files
}
