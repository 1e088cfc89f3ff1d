package agent

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"postraft/cluster/store"
	"postraft/ops/internal/fsutil"
	"postraft/ops/keyring"
)

// This file has the one validation of whether an agent can start. It has two parts:
//
//   - startErrors has the conditions that an agent tests before it starts.
//   - checkStart adds those that an agent discovers by starting, such as a directory that it cannot write to. It is the basis of
//     --check-config, --check-restart and "postraft check".
//
// Both must run as the agent's user, and change nothing.

// startErrors returns the reasons for which an agent refuses to start. version is that of the program, or empty.
func (s *Settings) startErrors(version string) []error {
	var errs []error
	if err := s.checkSecrets(); err != nil {
		errs = append(errs, configError("%v", err))
	}
	if _, err := os.Stat(s.runDir); err == nil {
		if err := checkRunDirOwner(s.runDir); err != nil {
			errs = append(errs, s.blameMissingDataDir(err))
		}
	}
	if err := s.checkDataFormat(version); err != nil {
		errs = append(errs, err)
	}
	return errs
}

// blameMissingDataDir corrects an error about the owner of the run directory. Root becomes the owner of the data directory before that is
// checked, so if the data directory is missing, root has merely stayed root.
func (s *Settings) blameMissingDataDir(runDirErr error) error {
	info, err := os.Stat(s.runDir)
	if err != nil || statOf(info).Uid == 0 || os.Geteuid() != 0 || !fsutil.IsMissing(s.Node.DataDir) {
		return runDirErr
	}
	return configError("the data directory %s does not exist", s.Node.DataDir).
		Advise("start the service, which creates it; without systemd, run: install -d -o %d -g %d %s",
			statOf(info).Uid, statOf(info).Gid, s.Node.DataDir)
}

// newKeyring returns the keyring of the agent, without a logger.
func (s *Settings) newKeyring() *keyring.Ring {
	return &keyring.Ring{
		File:      s.secretFile,
		StateFile: store.Dir(s.Node.DataDir).Path(store.KeyringFile),
	}
}

// checkSecrets checks the secret file, and the changes of keys that the data directory records.
func (s *Settings) checkSecrets() error {
	if _, err := keyring.ReadFile(s.secretFile); err != nil {
		return err
	}
	err := s.newKeyring().CheckState()
	if errors.Is(err, fs.ErrPermission) {
		return nil // Access to the data directory is checked separately, because systemd may grant it only at the start.
	}
	return err
}

// checkStart adds the errors with which the agent would not start, or could not rejoin its cluster.
func (c *checker) checkStart() {
	c.Errors = append(c.Errors, c.settings.startErrors("")...)
	c.checkCertificates()
	c.checkDirectories()
	c.checkRequiredPaths()
	c.checkListenAddresses()
}

// restartErrors returns what keeps an agent with these settings from replacing one that runs as the user of this process. It ignores
// problems with which an agent starts anyway, such as a missing snapshot directory.
func restartErrors(ctx context.Context, settings *Settings) []error {
	// An agent runs without these, and warns.
	settings.http = ""
	settings.api = ""
	settings.snapshotDir = ""

	c := &checker{
		Report:   Report{User: userName()},
		settings: settings,
		unit:     readSystemdUnit(ctx, settings),
	}
	c.checkStart()
	c.checkUsableAddress(ctx)
	_, err := settings.postfixInstance(ctx, settings.newPostfixHost())
	c.add(err)
	return c.Errors
}

// checkUsableAddress checks that the node has an address, even if it is not the configured one.
func (c *checker) checkUsableAddress(ctx context.Context) {
	node := c.settings.Node
	err := setAddress(ctx, &node)
	if node.GossipIP == nil {
		c.add(err)
	}
}
