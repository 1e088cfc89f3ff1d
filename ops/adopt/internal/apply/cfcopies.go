package apply

// The agent takes the settings of an SQL or LDAP table from a copy of Postfix's .cf file, which lies beside that file:
//
//	/etc/postfix/sql/alias.cf                     Postfix's file
//	/etc/postfix/sql/alias.cf.postraft-fallback   the .cf copy
//
// Every relay needs its .cf copies in an outage, even if another node fills the raft tables. But many sites let only Postfix enter such a
// directory. So this file lets the agent in too, and then asks the agent of this host whether it can use its settings.

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
)

// grantCFCopyDirs lets the agent's user enter the directories that have its .cf copies. That user still cannot list them, or read a
// private file in them.
func (r *Relay) grantCFCopyDirs(ctx context.Context, p *plan.Plan) error {
	for _, dir := range cfCopyDirs(p) {
		agent, err := r.Host.Agent.User()
		if err != nil {
			return err
		}
		err = grantSearchAccess(ctx, agent, dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // A missing directory is harmless: the agent has stored the settings.
			return api.Errorf(api.Config, "let the agent's user %s enter %s: %v", agent.Name, dir, err).
				Advise("the configuration was not changed; give that user access yourself, and repeat the command")
		}
	}
	return nil
}

// cfCopyDirs returns the directories of the .cf copies that the agent uses after a plan, each once.
func cfCopyDirs(p *plan.Plan) []string {
	var dirs []string
	for _, file := range p.ActiveCFCopies() {
		dirs = append(dirs, filepath.Dir(file.Name.Map))
	}
	for _, t := range p.Tables {
		if t.NeedsSource() || t.Fallback != nil {
			dirs = append(dirs, filepath.Dir(t.Name.Map))
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// verifyCFCopy fails unless the agent of this host can use its settings for a raft table. A sync would not show that, because it runs on
// the node that reads the database for the cluster.
func (r *Relay) verifyCFCopy(ctx context.Context, raftTable string) error {
	configuration, err := r.config.Agent.Configuration(ctx)
	if err != nil {
		return err
	}
	if cause := configuration.UnusableSources[raftTable]; cause != "" {
		return api.Errorf(api.Config, "%s", cause).Advise("let the agent's user read that file, and repeat this command")
	}
	return nil
}
