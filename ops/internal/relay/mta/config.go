package mta

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"postraft/ops/route/conf"
	"postraft/proxy"
)

// maxCachedConfigs bounds the number of instances whose configuration is kept.
const maxCachedConfigs = 16

// configFiles is the content of an instance's configuration files.
type configFiles struct {
	dir      string
	mainCF   string
	masterCF string // empty if the file does not exist
}

// A cachedConfig is a configuration together with what it was loaded from.
type cachedConfig struct {
	files  configFiles
	config *conf.Config
}

// A configCache remembers the configurations that have been loaded, because loading runs postconf(1)
// once for each service with options.
type configCache struct {
	mu         sync.Mutex              // guards the fields below, and serializes loading
	configs    map[string]cachedConfig // by directory
	defaultDir string                  // of postconf(1); empty until it has been needed
}

// clear forgets all configurations.
func (c *configCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.configs = nil
}

// defaultDirectory returns the configuration directory of the default instance.
func (c *configCache) defaultDirectory(ctx context.Context) (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.defaultDir == "" {
		defaults, err := proxy.Postconf(ctx, "", "config_directory")
		if err != nil {
			return "", err
		}
		c.defaultDir = defaults["config_directory"]
	}
	return c.defaultDir, nil
}

// load returns the configuration in settings.ConfigDir.
func (c *configCache) load(ctx context.Context, settings Settings) (*conf.Config, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	// The files are read before postconf runs. If they change in between, the next call reloads.
	files, err := readConfigFiles(settings.ConfigDir)
	if err != nil {
		return nil, err
	}
	cached, ok := c.configs[files.dir]
	if ok && cached.files == files {
		return cached.config, nil
	}

	config, err := loadConfig(ctx, files, settings)
	refusal, isRefused := errors.AsType[*refusalError](err)
	if isRefused && postconfWorks(ctx) {
		// The cause may lie outside the two files, as with a network interface that is down, so this is not cached.
		return conf.Unreadable(files.dir, redactQuotedLine(refusal).Error()), nil
	}
	if err != nil {
		return nil, err
	}

	if c.configs == nil || len(c.configs) >= maxCachedConfigs {
		c.configs = make(map[string]cachedConfig)
	}
	c.configs[files.dir] = cachedConfig{
		files:  files,
		config: config,
	}
	return config, nil
}

// loadConfig asks postconf(1) for the parameters of an instance and of its services.
func loadConfig(ctx context.Context, files configFiles, settings Settings) (*conf.Config, error) {
	if UsesBuiltinDefaults(files.dir) {
		config, _, err := loadWithRelease(files, builtinRelease(), settings)
		return config, err
	}
	expand := func(options []string) (map[string]string, error) {
		args := []string{"-x"}
		for _, option := range options {
			args = append(args, "-o", option)
		}
		return runPostconf(ctx, files.dir, args...)
	}
	tableTypes, err := runPostconf(ctx, files.dir, "-m")
	if err != nil {
		return nil, err
	}
	return newConfig(files, settings, expand, slices.Collect(maps.Keys(tableTypes)))
}

// An expandFunc returns all parameters as they are with the given name=value options.
type expandFunc func(options []string) (map[string]string, error)

// newConfig builds the configuration of an instance. If tableTypes is nil, every type is available.
func newConfig(files configFiles, settings Settings, expand expandFunc, tableTypes []string) (*conf.Config, error) {
	parameters, err := expand(nil)
	if err != nil {
		return nil, err
	}
	return conf.Load(conf.Source{
		Dir:            files.dir,
		Parameters:     parameters,
		MasterCF:       files.masterCF,
		Expand:         expand,
		TableTypes:     tableTypes,
		Interfaces:     interfaceAddresses(),
		Aliases:        settings.Aliases,
		OwnSockets:     settings.OwnSockets,
		SocketApproval: settings.SocketApproval,
	})
}

// A refusalError means that postconf(1) has found a fatal error in the configuration, as every daemon would.
type refusalError struct {
	reason error
}

func (e *refusalError) Error() string {
	return e.reason.Error()
}

// runPostconf is like proxy.Postconf, but returns a refusalError for a fault of the configuration.
func runPostconf(ctx context.Context, dir string, args ...string) (map[string]string, error) {
	var out strings.Builder
	stderr, err := proxy.RunPostfix(ctx, dir, "postconf", nil, &out, args...)
	exit, hasExited := errors.AsType[*exec.ExitError](err)
	if hasExited && exit.ExitCode() == 1 {
		return nil, &refusalError{reason: proxy.CommandError("postconf", stderr, err)}
	}
	if err != nil {
		return nil, proxy.CommandError("postconf", stderr, err)
	}
	return maps.Collect(proxy.ParsePostconf(out.String())), nil
}

// postconfWorks reports whether postconf(1) can print its defaults. If not, the fault lies with the agent's environment.
func postconfWorks(ctx context.Context) bool {
	_, err := proxy.Postconf(ctx, "", "-d")
	return err == nil
}

// interfaceAddresses returns the IP addresses of this host, or none if they are not available.
func interfaceAddresses() []netip.Addr {
	var addrs []netip.Addr
	for _, network := range interfaceNetworks() {
		addrs = append(addrs, network.Addr())
	}
	return addrs
}

// readConfigFiles reads main.cf and master.cf in dir.
func readConfigFiles(dir string) (configFiles, error) {
	mainCF, err := os.ReadFile(filepath.Join(dir, "main.cf"))
	if err != nil {
		return configFiles{}, err
	}
	masterCF, err := os.ReadFile(filepath.Join(dir, "master.cf"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return configFiles{}, err
	}
	if err == nil && len(masterCF) == 0 {
		masterCF = []byte("\n") // An empty file has no services, whereas a missing one stands for the stock services.
	}
	return configFiles{
		dir:      dir,
		mainCF:   string(mainCF),
		masterCF: string(masterCF),
	}, nil
}

// syntaxErrorLocation matches the start of the message with which Postfix's programs reject a line of
// a file, and captures the file name and line number.
var syntaxErrorLocation = regexp.MustCompile(`^(.*?, line \d+): `)

// redactQuotedLine removes the line that a Postfix program quotes in a syntax error, because that
// line may contain a password. Other errors are returned unchanged.
func redactQuotedLine(err error) error {
	match := syntaxErrorLocation.FindStringSubmatch(err.Error())
	if match == nil {
		return err
	}
	return fmt.Errorf("%s is not valid", match[1])
}
