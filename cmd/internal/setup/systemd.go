package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"postraft/ops/api"
)

// hasService reports whether systemd runs this host, and has a postraft.service that would read the configuration file.
func hasService(ctx context.Context, config string) bool {
	_, err := os.Stat("/run/systemd/system") // as in sd_booted(3)
	return err == nil && config == ServiceConfig && !lacksUnit(ctx)
}

// lacksUnit reports whether there certainly is no postraft.service, as after an installation without the package. If systemctl fails, the
// unit may exist, and the attempt to start it reports that failure.
func lacksUnit(ctx context.Context) bool {
	output, err := exec.CommandContext(ctx, "systemctl", "show", "--property", "LoadState", "postraft.service").Output()
	return errors.Is(err, exec.ErrNotFound) || strings.TrimSpace(string(output)) == "LoadState=not-found"
}

// enableService starts the service, now and at each boot.
func enableService(ctx context.Context) error {
	return systemctl(ctx, "enable", "--now", "postraft")
}

// restartService restarts the service if it is running.
func restartService(ctx context.Context) error {
	return systemctl(ctx, "try-restart", "postraft.service")
}

func systemctl(ctx context.Context, args ...string) error {
	began := time.Now()
	output, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput()
	if err == nil {
		return nil
	}
	// systemctl says only that a service has failed. The agent has logged why.
	printed := strings.Join(strings.Fields(string(output)), " ")
	reason := cmp.Or(lastServiceError(ctx, began), printed, err.Error())
	return api.Errorf(api.Config, "systemctl %s: %s", strings.Join(args, " "), reason).
		Advise("correct that and repeat this command; see also: journalctl -u postraft")
}

// lastServiceError returns the last error that the agent has logged since a time, or "" if the journal has none.
func lastServiceError(ctx context.Context, since time.Time) string {
	output, _ := exec.CommandContext(ctx, "journalctl", "--quiet", "--identifier", "postraft", "--priority", "err",
		"--since", fmt.Sprintf("@%d", since.Unix()), "--output", "cat").Output()
	lines := strings.Split(strings.TrimSpace(string(output)), "\n")
	return lines[len(lines)-1]
}
