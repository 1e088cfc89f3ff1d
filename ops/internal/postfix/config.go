package postfix

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"sync"

	"postraft/ops/route"
	"postraft/proxy"
)

// configFiles is the content of an instance's configuration files. It is the key of a configCache.
type configFiles struct {
	dir      string
	mainCF   string
	masterCF string // empty if the file does not exist
}

// A configCache remembers the last configuration that was loaded, because loading runs postconf(1)
// several times.
type configCache struct {
	mu     sync.Mutex // guards the fields below, and serializes loading
	files  configFiles
	config route.Postfix // its maps are never modified, so copies can share them
}

// load returns the configuration in dir, or that of the default instance if dir is empty.
func (c *configCache) load(ctx context.Context, dir string) (route.Postfix, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	// The files are read before postconf runs. If they change in between, the next call reloads.
	files, err := readConfigFiles(ctx, dir)
	if err != nil {
		return route.Postfix{}, err
	}
	if files == c.files {
		return c.config, nil
	}

	parameters, err := proxy.Postconf(ctx, files.dir, "-x")
	if err != nil {
		return route.Postfix{}, err
	}
	config := route.Postfix{
		Service:    "the Postfix of " + files.dir,
		Parameters: parameters,
		Overridden: map[string]string{},
	}
	if files.masterCF != "" {
		if err := applyMasterCF(ctx, files.dir, &config); err != nil {
			return route.Postfix{}, err
		}
	}
	c.files = files
	c.config = config
	return config, nil
}

// readConfigFiles reads main.cf and master.cf in dir, or in the default directory if dir is empty.
func readConfigFiles(ctx context.Context, dir string) (configFiles, error) {
	if dir == "" {
		defaults, err := proxy.Postconf(ctx, "", "config_directory")
		if err != nil {
			return configFiles{}, err
		}
		dir = defaults["config_directory"]
	}
	mainCF, err := os.ReadFile(filepath.Join(dir, "main.cf"))
	if err != nil {
		return configFiles{}, err
	}
	masterCF, err := os.ReadFile(filepath.Join(dir, "master.cf"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return configFiles{}, err
	}
	return configFiles{dir: dir, mainCF: string(mainCF), masterCF: string(masterCF)}, nil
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
