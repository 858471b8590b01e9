package tests

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"kvd"
	"kvd/kvdtest"
)

// A site is a cluster of one store.
type site struct {
	*kvdtest.Store
}

func kvctl(arguments ...string) (string, error) {
	output, err := exec.Command(filepath.Join(os.Getenv("KVD_BIN"), "kvctl"), arguments...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("kvctl %v: %w: %s", arguments, err, output)
	}
	return string(output), err
}

func (s site) run(arguments ...string) (string, error) {
	return kvctl(append([]string{"--connect", s.Address, "--timeout-ms", "60000"}, arguments...)...)
}

// follow returns when the site has all completed writes of the primary.
func (s site) follow(t *testing.T, primary site) {
	// A new cluster refuses the command until it has reached the current cluster version.
	until(t, "the start of the copy", func() bool { return errorOf(s.run("standby", "follow", primary.Address)) == nil })
	must(primary.run("put", "copied", primary.Address))
	until(t, "the copy", func() bool {
		value, _ := s.run("get", "copied")
		return strings.TrimSpace(value) == primary.Address
	})
}

// startSites returns a primary and its standby, and the configuration of a client of both.
func startSites(t *testing.T) (first, second site, both kvd.Config) {
	var sites [2]site
	together(2, func(i int) { sites[i].Store = must(kvdtest.Start()) })
	t.Cleanup(sites[0].Close)
	t.Cleanup(sites[1].Close)
	sites[1].follow(t, sites[0])
	return sites[0], sites[1], kvd.Config{Addresses: []string{sites[1].Address, sites[0].Address}, Timeout: long, Logf: t.Logf}
}

// open returns a client that ends with the test. Unlike connectTo, it allows other clients.
func open(t *testing.T, config kvd.Config) *kvd.Client {
	db := must(kvd.Connect(config))
	t.Cleanup(func() { db.Close() })
	return db
}

func clusterOf(db *kvd.Client) uint64 { return must(db.Status(ctx)).ClusterID }
