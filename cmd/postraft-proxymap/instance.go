package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"postraft/dict/maincf"
	"postraft/proxy"
	"postraft/proxy/master"
	"postraft/proxy/postcmd"
)

const postconfTimeout = 20 * time.Second

// askPostfix reads the settings of the Postfix instance, with the -o options of this service.
func (s *service) askPostfix(ctx context.Context) (postcmd.Instance, error) {
	ctx, cancel := context.WithTimeout(ctx, postconfTimeout)
	defer cancel()
	// Each daemon of Postfix defines these two parameters, to which syslog_name often refers.
	overrides := []string{"service_name=" + s.opts.Name, "process_name=" + s.opts.Process()}
	for _, p := range s.opts.Parameters {
		overrides = append(overrides, p.Name+"="+p.Value)
	}
	return postcmd.AskPostfix(ctx, postconfPath(s.env.ConfigDir), s.env.ConfigDir, overrides)
}

// postconfPath returns the path of postconf(1). master(8) sets no PATH, and main.cf has command_directory only if it is
// not the default.
func postconfPath(configDir string) string {
	text, _ := os.ReadFile(filepath.Join(configDir, "main.cf")) // postcmd.AskPostfix reports the error.
	dir, _ := maincf.ParseMain("main.cf", string(text)).Find("command_directory")
	if !filepath.IsAbs(dir.Value) {
		return "/usr/sbin/postconf"
	}
	return filepath.Join(dir.Value, "postconf")
}

// approval returns the tables that main.cf approves for this service.
func (s *service) approval(instance postcmd.Instance) *proxy.Approval {
	if s.opts.Name == instance.ProxywriteService {
		return proxy.ParseApproval(instance.WriteMaps)
	}
	return proxy.ParseApproval(instance.ReadMaps)
}

func (s *service) newHello(instance postcmd.Instance) (*master.Hello, error) {
	stock, passthrough := s.opts.LongOptions["passthrough"]
	if passthrough && (stock == "" || strings.Contains(stock, "/") || stock == s.opts.Name) {
		return nil, fmt.Errorf("--passthrough %s: want the name of another service in master.cf", stock)
	}
	return &master.Hello{
		Service:     s.opts.Name,
		Program:     s.opts.Process(),
		PID:         os.Getpid(),
		ConfigDir:   s.env.ConfigDir,
		Write:       s.opts.Name == instance.ProxywriteService,
		MailVersion: instance.MailVersion,
		SMTPUTF8:    instance.SMTPUTF8,
		Approved:    s.approval(instance).Tables(),
		Passthrough: passthrough,
		Verbose:     s.opts.Verbose,
		IPCTimeout:  instance.IPCTimeout,
	}, nil
}
