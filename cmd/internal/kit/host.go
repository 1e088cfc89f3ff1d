package kit

import (
	"os"
	"path/filepath"
)

// These variables replace /etc/postraft/postraft.cf and /etc/postfix as the defaults of the programs.
const (
	agentConfigVariable   = "POSTRAFT_CONFIG"
	postfixConfigVariable = "MAIL_CONFIG"
)

// defaultServices is the master.cf of the default instance. It has enough services that "postraft check" finds no problem.
const defaultServices = `smtp     inet n - n - - smtpd
cleanup  unix n - n - 0 cleanup
qmgr     unix n - n - 1 qmgr
rewrite  unix - - n - - trivial-rewrite
proxymap unix - - n - - proxymap
smtp     unix - - n - - smtp
relay    unix - - n - - smtp
local    unix - n n - - local
virtual  unix - n n - - virtual
error    unix - - n - - error
`

// hideHost keeps the host's own configuration from the programs, because the host may be a relay that runs postraft. Their default
// Postfix instance becomes a new one in dir, which uses no raft table.
func hideHost(dir string) error {
	os.Setenv(agentConfigVariable, os.DevNull)
	if !HasPostfix() {
		return nil
	}

	os.Setenv(postfixConfigVariable, dir)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	mainCF := installationSettings() + "myhostname = relay.invalid\nalias_maps =\n"
	if err := writeSettled(filepath.Join(dir, "main.cf"), mainCF); err != nil {
		return err
	}
	return writeSettled(filepath.Join(dir, "master.cf"), defaultServices)
}

// Environ returns the variables by which Main hides the host, followed by others. It is for a command that inherits no environment.
func Environ(others ...string) []string {
	hiding := []string{
		agentConfigVariable + "=" + os.Getenv(agentConfigVariable),
		postfixConfigVariable + "=" + os.Getenv(postfixConfigVariable),
	}
	return append(hiding, others...)
}
