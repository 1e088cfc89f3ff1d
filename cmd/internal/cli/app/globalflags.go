package app

// This file defines the flags that every command has. Most of them select the agent, and have an environment variable as their default.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/cmd/internal/cli/cmderr"
	"postraft/dict/base/private"
	"postraft/ops/api"
)

// These environment variables select the agent. The URL is not in POSTRAFT_API, because that is a setting of the agent.
const (
	runDirVariable      = "POSTRAFT_RUN_DIR"
	apiURLVariable      = "POSTRAFT_API_URL"
	tokenFileVariable   = "POSTRAFT_TOKEN_FILE"
	fingerprintVariable = "POSTRAFT_API_FINGERPRINT"
)

const defaultTimeout = 10 * time.Second

// AddGlobalFlags adds the flags that all commands inherit. CheckGlobalFlags must run once they are parsed.
func (a *App) AddGlobalFlags(flags *pflag.FlagSet) {
	flags.StringVar(&a.RunDir, "run-dir", cmp.Or(a.Getenv(runDirVariable), api.DefaultRunDir),
		"`directory` of the agent's admin.sock; can be set with POSTRAFT_RUN_DIR")
	flags.StringVar(&a.APIURL, "api", a.Getenv(apiURLVariable),
		"`URL` of an agent on another host, such as https://mx1.example.com:7953")
	flags.StringVar(&a.tokenFile, "token-file", a.Getenv(tokenFileVariable),
		"`file` with the token for --api")
	flags.StringVar(&a.fingerprint, "api-fingerprint", a.Getenv(fingerprintVariable),
		"`SHA256` fingerprint of the certificate of --api, as shown by status --verbose there (default: trust this host's CAs)")
	flags.DurationVar(&a.Timeout, "timeout", defaultTimeout,
		"how long to wait; by default, init, checks, merges, large imports and restores get more time")
	flags.BoolVar(&a.JSON, "json", false,
		"print the result as one JSON document")
}

// CheckGlobalFlags validates the global flags, and reads the token if one is needed.
func (a *App) CheckGlobalFlags(cmd *cobra.Command, _ []string) error {
	a.timeoutGiven = cmd.Flags().Changed("timeout")
	a.agentGiven = slices.ContainsFunc([]string{"run-dir", "api", "token-file", "api-fingerprint"}, cmd.Flags().Changed)
	if a.Timeout <= 0 {
		return fmt.Errorf("--timeout %v: must be greater than 0", a.Timeout)
	}
	if a.APIURL == "" {
		return nil
	}
	// Without TLS, the token would be sent in the clear.
	if !strings.HasPrefix(a.APIURL, "https://") {
		return fmt.Errorf("--api %s: want https://HOST:PORT", a.APIURL)
	}
	text, err := private.ReadText(a.tokenFile)
	if err != nil {
		return &cmderr.Usage{Text: fmt.Sprintf("--token-file: %v", err), Cause: fmt.Sprintf("the token file cannot be used (%v)", err)}
	}
	a.token = strings.TrimSpace(string(text))
	if a.token == "" {
		return fmt.Errorf("--token-file: %s is empty", a.tokenFile)
	}
	return nil
}

// TokenName returns the name of the token that the command uses, or "" if it uses none. A secret is that name, a dot and a random part.
func (a *App) TokenName() string {
	name, _, hasDot := strings.CutLast(a.token, ".")
	if !hasDot {
		return ""
	}
	return name
}

// TimeoutOr returns the value of --timeout if that was given, and otherwise the command's own default.
func (a *App) TimeoutOr(ownDefault time.Duration) time.Duration {
	if a.timeoutGiven {
		return a.Timeout
	}
	return ownDefault
}
