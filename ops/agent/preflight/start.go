package preflight

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"time"

	"postraft/cluster/trust"
	"postraft/ops/agent/config"
	"postraft/ops/agent/datadir"
	"postraft/ops/agent/internal/address"
	"postraft/ops/agent/owner"
	"postraft/ops/keyring"
)

// StartErrors returns the reasons for which an agent refuses to start. version is that of the program, or empty.
func StartErrors(fixed *config.Fixed, version string) []error {
	var errs []error
	if err := checkSecrets(fixed); err != nil {
		errs = append(errs, config.Errorf("%v", err))
	}
	if _, err := os.Stat(fixed.RunDir); err == nil {
		if err := owner.CheckRunDir(fixed.RunDir); err != nil {
			errs = append(errs, owner.BlameMissingDataDir(fixed.RunDir, fixed.Node.DataDir, err))
		}
	}
	if err := datadir.CheckFormat(fixed, version); err != nil {
		errs = append(errs, err)
	}
	return errs
}

// checkSecrets checks the secret file, and the changes of keys that the data directory records.
func checkSecrets(fixed *config.Fixed) error {
	if _, err := keyring.ReadFile(fixed.SecretFile); err != nil {
		return err
	}
	err := fixed.NewKeyring().CheckState()
	if errors.Is(err, fs.ErrPermission) {
		return nil // Access to the data directory is checked separately, because systemd may grant it only at the start.
	}
	return err
}

// checkStart adds the errors with which the agent would not start, or could not rejoin its cluster.
func (c *checker) checkStart() {
	c.Errors = append(c.Errors, StartErrors(c.fixed, "")...)
	c.checkCertificates()
	c.checkDirectories()
	c.checkRequiredPaths()
	c.checkListenAddresses()
}

func (c *checker) checkCertificates() {
	identity, err := trust.New(trust.Config{
		ID:      c.fixed.Node.Name + "/check",
		Secrets: trust.Secrets{trust.NewSecret()}, // Any secret will do.
		Files:   c.fixed.Node.Certificates,
	})
	if err != nil {
		c.add(err)
		return
	}
	expired := time.Now().After(identity.CertificateEnd())
	for _, warning := range identity.Warnings() {
		if expired {
			c.fail("%s", warning)
		} else {
			c.warn("%s", warning)
		}
	}
}

// checkListenAddresses checks that this host has the addresses to listen on, and that no port is
// used twice.
func (c *checker) checkListenAddresses() {
	listeners := []struct{ setting, address string }{
		{"bind", c.fixed.Node.Bind},
		{"gossip", c.fixed.Node.Gossip},
		{"http", c.fixed.HTTP},
		{"api", c.fixed.API},
	}
	for i, listener := range listeners {
		host, port, err := net.SplitHostPort(listener.address)
		if err != nil {
			continue // The listener is off, or Load has reported the error.
		}
		// The port itself may be in use by the running agent.
		probe, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		if err != nil {
			c.fail("%s = %s: this host does not have the address %s: %v", listener.setting, listener.address, host, err)
		} else {
			probe.Close()
		}

		for _, other := range listeners[:i] {
			otherHost, otherPort, _ := net.SplitHostPort(other.address)
			hostsOverlap := otherHost == host || address.HostOf(otherHost) == "" || address.HostOf(host) == ""
			if otherPort == port && hostsOverlap {
				c.fail("%s and %s have the same port %s", other.setting, listener.setting, port)
			}
		}
	}
}
