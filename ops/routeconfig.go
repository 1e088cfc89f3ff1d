package ops

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"postraft/ops/route"
	"postraft/proxy"
	"postraft/proxy/master"
)

// A Postfix finds the Postfix instance of this relay and reads its configuration. The zero value asks postconf's own instance.
type Postfix struct {
	mu       sync.Mutex // guards settings and fronts
	settings PostfixSettings
	fronts   map[string]*master.FrontEnd // the newest of each configuration directory, even if it has ended

	reading sync.Mutex    // guards what follows
	config  route.Postfix // without functions; its maps never change
	dir     string        // for which config was read
	files   string        // main.cf and master.cf, as they were before config was read
}

// PostfixSettings are the settings of the agent that say how Postfix gets its tables.
type PostfixSettings struct {
	ConfigDir string // empty means the instance of the front end, or else postconf's own
	Stock     string // socket of the stock proxymap(8), for an agent without front end; may be empty
	Aliases   proxy.Aliases
}

// Configure replaces the settings.
func (p *Postfix) Configure(s PostfixSettings) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.settings = s
}

// AddFrontEnd remembers a front end that has connected.
func (p *Postfix) AddFrontEnd(front *master.FrontEnd) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.fronts == nil {
		p.fronts = map[string]*master.FrontEnd{}
	}
	if !front.Write {
		p.fronts[filepath.Clean(front.ConfigDir)] = front
	}
}

// open returns the instance as its files are now. The caller must close its stock.
func (p *Postfix) open(ctx context.Context) (*instance, error) {
	p.mu.Lock()
	s, fronts := p.settings, maps.Clone(p.fronts)
	p.mu.Unlock()
	dirs := slices.DeleteFunc(slices.Sorted(maps.Keys(fronts)), func(dir string) bool {
		_, err := os.Stat(dir)
		return len(fronts) > 1 && errors.Is(err, fs.ErrNotExist)
	})
	if s.ConfigDir == "" && len(dirs) > 1 {
		return nil, Errorf(Config, "this agent serves several Postfix instances: %s", strings.Join(dirs, ", ")).
			Advise("choose one with postfix_config in postraft.cf")
	} else if s.ConfigDir == "" && len(dirs) == 1 {
		s.ConfigDir = dirs[0]
	}
	config, err := p.current(ctx, s.ConfigDir)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	} else if err != nil {
		return nil, Errorf(Config, "read the configuration of Postfix: %v", withoutLine(err)).
			Advise("ask a relay that has Postfix, or set postfix_config in postraft.cf")
	}
	i := &instance{Postfix: config, PostfixSettings: s, version: config.Parameters["mail_version"]}
	if front := fronts[filepath.Clean(s.ConfigDir)]; front != nil {
		i.version = front.MailVersion // the postconf in the PATH may belong to another installation
		i.approved = []*proxy.Approval{proxy.ApproveTables(front.Approved), proxy.ParseApproval(config.Parameters["proxy_read_maps"])}
		if front.Passthrough {
			i.stock.Dial = front.DialStock
		}
	} else if s.Stock != "" {
		i.stock.Dial = func(ctx context.Context) (net.Conn, error) { return new(net.Dialer).DialContext(ctx, "unix", s.Stock) }
	}
	i.stock.Announce = proxy.AtLeast(i.version, 3, 6)
	return i, nil
}

// current returns the configuration in dir. It runs postconf(1) only if main.cf or master.cf has changed.
func (p *Postfix) current(ctx context.Context, dir string) (route.Postfix, error) {
	p.reading.Lock()
	defer p.reading.Unlock()
	if dir == "" {
		own, err := proxy.Postconf(ctx, "", "config_directory")
		if err != nil {
			return route.Postfix{}, err
		}
		dir = own["config_directory"]
	}
	mainCF, err := os.ReadFile(filepath.Join(dir, "main.cf"))
	if err != nil {
		return route.Postfix{}, err
	}
	masterCF, err := os.ReadFile(filepath.Join(dir, "master.cf"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return route.Postfix{}, err
	}
	if files := string(mainCF) + "\x00" + string(masterCF); dir != p.dir || files != p.files {
		config := route.Postfix{Service: "the Postfix of " + dir, Overridden: map[string]string{}}
		if config.Parameters, err = proxy.Postconf(ctx, dir, "-x"); err == nil && len(masterCF) > 0 {
			err = addOverrides(ctx, dir, &config)
		}
		if err != nil {
			return config, err
		}
		p.config, p.dir, p.files = config, dir, files
	}
	return p.config, nil
}

var (
	// port25 matches the service that gets mail from outside, directly or from postscreen(8).
	port25 = regexp.MustCompile(`(^|:)(smtp|25)/inet$|/pass$`)

	// onlySMTPD matches the parameters that no later daemon reads on the way of a mail.
	onlySMTPD = regexp.MustCompile(`^(smtpd_.*|.*_code|mynetworks|content_filter|receive_override_options|soft_bounce|` +
		`(local|relay)_recipient_maps|(cleanup|rewrite)_service_name)$`)
)

// smtpService returns the name/type of the SMTP server for mail from outside, or nothing. fields are those of postconf -F.
// Port 25 goes before other ports, other addresses before loopback, and few options before many.
func smtpService(fields map[string]string) (best string) {
	var bestRank []int
	for _, field := range slices.Sorted(maps.Keys(fields)) {
		service, ok := strings.CutSuffix(field, "/command")
		if !ok || !strings.HasPrefix(fields[field]+" ", "smtpd ") {
			continue
		}
		rank := []int{1, 0, len(fields[field])}
		if port25.MatchString(service) {
			rank[0] = 0
		}
		if strings.HasPrefix(service, "127.") || strings.HasPrefix(service, "localhost:") || strings.HasPrefix(service, "[::1]") {
			rank[1] = 1
		}
		if best == "" || slices.Compare(rank, bestRank) < 0 {
			best, bestRank = service, rank
		}
	}
	return best
}

// addOverrides adds what the options -o in master.cf change for the daemons on the way of a mail.
func addOverrides(ctx context.Context, dir string, config *route.Postfix) error {
	fields, err := proxy.Postconf(ctx, dir, "-F")
	if err != nil {
		return err
	}
	options, err := proxy.Postconf(ctx, dir, "-P")
	if err != nil {
		return err
	}
	smtpd, mainCF := smtpService(fields), maps.Clone(config.Parameters)
	add := func(service string) error {
		var args []string
		for option, value := range options {
			if name, ok := strings.CutPrefix(option, service+"/"); ok {
				args = append(args, "-o", name+"="+value)
			}
		}
		if args == nil {
			return nil
		}
		own, err := proxy.Postconf(ctx, dir, append(args, "-x")...) // other parameters may refer to those of the options
		for name, value := range own {
			if service == smtpd && onlySMTPD.MatchString(name) {
				config.Parameters[name] = value
			} else if value != mainCF[name] && !onlySMTPD.MatchString(name) {
				config.Overridden[name] = service
			}
		}
		return err
	}
	for field := range fields {
		if name, ok := strings.CutSuffix(field, "/unix/command"); ok {
			config.Transports = append(config.Transports, name)
		}
	}
	config.Screened = strings.HasSuffix(smtpd, "/pass")
	if smtpd != "" {
		config.Service = "the service " + smtpd + " of " + dir
	}
	if err := add(smtpd); err != nil {
		return err
	}
	return errors.Join(add(config.Parameters["cleanup_service_name"]+"/unix"),
		add(config.Parameters["rewrite_service_name"]+"/unix"))
}
