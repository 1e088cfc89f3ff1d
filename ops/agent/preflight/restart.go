package preflight

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"postraft/ops/agent/config"
	"postraft/ops/agent/internal/address"
	"postraft/ops/agent/internal/ownsockets"
	"postraft/ops/agent/owner"
	"postraft/ops/api"
	"postraft/proxy/master"
)

// CheckRestart returns an error if this program could not take the place of the running agent with
// the given process ID. It uses that agent's command line, environment and user, and the files as
// they are now. Unlike Check, it ignores problems with which an agent starts anyway, such as a
// missing snapshot directory.
//
// It requires Linux. If the process runs as root, it permanently switches to the agent's user.
func CheckRestart(ctx context.Context, pid int) error {
	process, err := readProcess(pid)
	if err != nil {
		return api.Errorf(api.Usage, "cannot inspect process %d: %v", pid, err).
			Advise("give the process ID of a running agent, and run the check as root")
	}
	if os.Geteuid() == 0 {
		if err := master.DropPrivileges(&process.account, ""); err != nil {
			return config.Errorf("run as the user of process %d: %v", pid, err)
		}
	}

	settings := config.New()
	// The command line also has flags that are not settings, such as --supervised.
	settings.Flags.ParseErrorsAllowlist.UnknownFlags = true
	if err := settings.Flags.Parse(process.args); err != nil {
		return config.Errorf("command line of process %d: %v", pid, err)
	}
	if err := settings.Load(process.environ); err != nil {
		return restartError(err)
	}
	if errs := restartErrors(ctx, settings); len(errs) > 0 {
		return restartError(errors.Join(errs...))
	}
	return nil
}

func restartError(cause error) error {
	return config.Errorf("the agent would not start again: %s", strings.ReplaceAll(cause.Error(), "\n", "; "))
}

// CheckRunning returns the errors with which the calling agent would fail to start again, or to read its sources, with the files as they
// are now. "postraft check" reports them.
func CheckRunning(current *config.Current) []error {
	settings, err := current.Reread()
	if err != nil {
		return splitErrors(err)
	}
	errs := restartErrors(context.Background(), settings) // Each of its waits has a time limit.
	return append(errs, settings.Reloadable().ForDatabases().Check(settings.Node.DataDir)...)
}

// restartErrors returns what keeps an agent with these settings from replacing one that runs as the user of this process.
func restartErrors(ctx context.Context, settings *config.Settings) []error {
	c := newChecker(ctx, settings)
	c.User = owner.UserName()

	// An agent runs without these, and warns.
	c.fixed.HTTP = ""
	c.fixed.API = ""
	c.fixed.SnapshotDir = ""
	c.checkStart()

	node := c.fixed.Node
	_, err := address.Choose(ctx, &node)
	c.add(err)

	sockets := ownsockets.Settings{Fixed: c.fixed, Reloadable: c.reloadable}
	_, err = sockets.PostfixInstance(ctx, sockets.NewPostfixHost())
	c.add(err)
	return c.Errors
}

// A process describes how a running program was started.
type process struct {
	args    []string // without the name of the program
	environ []string
	account master.Account
}

func readProcess(pid int) (process, error) {
	dir := fmt.Sprintf("/proc/%d/", pid)
	cmdline, err := os.ReadFile(dir + "cmdline")
	if err != nil {
		return process{}, err
	}
	status, err := os.ReadFile(dir + "status")
	if err != nil {
		return process{}, err
	}
	account, err := parseAccount(string(status))
	if err != nil {
		return process{}, fmt.Errorf("%sstatus: %w", dir, err)
	}
	// In a container, even root may lack the capability to read the environment of another user.
	environ := os.Environ()
	text, err := os.ReadFile(dir + "environ")
	if err == nil {
		environ = splitAtNUL(text)
	}
	return process{
		args:    splitAtNUL(cmdline)[1:],
		environ: environ,
		account: account,
	}, nil
}

// splitAtNUL splits a list of NUL-terminated strings. The result has at least one element.
func splitAtNUL(list []byte) []string {
	return strings.Split(strings.TrimSuffix(string(list), "\x00"), "\x00")
}

// parseAccount returns the user and the groups in the text of /proc/PID/status.
func parseAccount(status string) (master.Account, error) {
	ids := map[string][]int{}
	for line := range strings.Lines(status) {
		name, values, _ := strings.Cut(line, ":")
		if name != "Uid" && name != "Gid" && name != "Groups" {
			continue
		}
		for _, value := range strings.Fields(values) {
			id, err := strconv.Atoi(value)
			if err != nil {
				return master.Account{}, err
			}
			ids[name] = append(ids[name], id)
		}
	}
	if len(ids["Uid"]) == 0 || len(ids["Gid"]) == 0 {
		return master.Account{}, errors.New("no user or group ID")
	}
	return master.Account{
		UID:    ids["Uid"][0],
		GID:    ids["Gid"][0],
		Groups: ids["Groups"],
	}, nil
}
