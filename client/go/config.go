package kvd

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"log"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"kvd/internal/session"
)

// Config configures a client. Only Addresses is required.
type Config struct {
	// Addresses has the HOST:PORT of at least one store. The client discovers the others. With stores
	// of a primary and of its standbys, it uses the primary, and follows a promotion.
	Addresses []string
	// Timeout limits a call whose context has no deadline. The default is 10 seconds.
	Timeout time.Duration
	// ClusterID refuses any other cluster, also after a promotion.
	ClusterID uint64
	// TLSDir has ca.crt, and optionally tls.crt and tls.key. Each new connection reads them again.
	TLSDir string
	// TLS is an alternative to TLSDir.
	TLS *tls.Config
	// User logs in with Password, or with the first line of PasswordFile, which each login reads
	// again. It requires TLS.
	User, Password, PasswordFile string
	// Logf receives warnings about lost leases, interrupted streams and moves to a new primary. The
	// default is log.Printf.
	Logf func(format string, args ...any)
}

// ConfigFromEnv reads kvctl's variables KVCTL_CONNECT (default: 127.0.0.1:7480), KVD_TLS_DIR,
// KVD_USER and KVD_PASSWORD_FILE.
func ConfigFromEnv() Config {
	addresses := strings.ReplaceAll(os.Getenv("KVCTL_CONNECT"), " ", "")
	if addresses == "" {
		addresses = "127.0.0.1:7480"
	}
	return Config{Addresses: strings.Split(addresses, ","), TLSDir: os.Getenv("KVD_TLS_DIR"),
		User: os.Getenv("KVD_USER"), PasswordFile: os.Getenv("KVD_PASSWORD_FILE")}
}

func (c Config) validate() error {
	for _, address := range c.Addresses {
		host, port, _ := net.SplitHostPort(address)
		number, err := strconv.ParseUint(port, 10, 16)
		if err != nil || number == 0 || host == "" || strings.ContainsAny(host, "/, ") {
			return invalid("address %q is not of the form HOST:PORT", address)
		}
	}
	switch {
	case len(c.Addresses) == 0:
		return invalid("Addresses is empty: name a store, or use ConfigFromEnv")
	case c.Timeout < 0:
		return invalid("Timeout is %v, it must not be negative", c.Timeout)
	case c.TLS != nil && c.TLSDir != "":
		return invalid("set either TLS or TLSDir")
	case c.Password != "" && c.PasswordFile != "":
		return invalid("set either Password or PasswordFile")
	case (c.User == "") != (c.Password+c.PasswordFile == ""):
		return invalid("set both User and a password, or neither")
	case c.User != "" && c.TLS == nil && c.TLSDir == "":
		return invalid("a password is sent only over TLS: set TLSDir")
	}
	return nil
}

func (c Config) settings() (s session.Settings, err error) {
	if err := c.validate(); err != nil {
		return s, err
	}
	s = session.Settings{Addresses: c.Addresses, Timeout: c.Timeout, ClusterID: c.ClusterID,
		User: c.User, Password: c.Password, Logf: c.Logf}
	if s.Timeout == 0 {
		s.Timeout = 10 * time.Second
	}
	if s.Logf == nil {
		s.Logf = log.Printf
	}
	if c.PasswordFile != "" {
		path := absolute(c.PasswordFile)
		if s.Password, err = readPassword(path); err != nil {
			return s, err
		}
		// A pipe can be read only once.
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			s.RereadPassword = func() string { password, _ := readPassword(path); return password }
		}
	}
	if c.TLS != nil {
		s.TLS = func() (*tls.Config, error) { return c.TLS, nil }
	} else if c.TLSDir != "" {
		directory := absolute(c.TLSDir)
		s.TLS = func() (*tls.Config, error) { return readTLS(directory) }
		_, err = s.TLS()
	}
	return s, err
}

// absolute keeps a path valid if the program changes its directory.
func absolute(path string) string {
	if resolved, err := filepath.Abs(path); err == nil {
		return resolved
	}
	return path
}

func readPassword(path string) (string, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return "", invalid("PasswordFile: %v", err)
	}
	text := strings.TrimPrefix(string(data), "\ufeff") + "\n"
	if strings.HasPrefix(text, "\xff\xfe") || strings.HasPrefix(text, "\xfe\xff") {
		return "", invalid("%s is UTF-16: save it as UTF-8", path)
	}
	if text = text[:strings.IndexAny(text, "\r\n")]; text == "" {
		return "", invalid("the first line of %s is empty", path)
	}
	return text, nil
}

func readTLS(directory string) (*tls.Config, error) {
	config := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	authority, certificate := filepath.Join(directory, "ca.crt"), filepath.Join(directory, "tls.crt")
	if pem, err := os.ReadFile(authority); err != nil {
		return nil, invalid("TLSDir: %v", err)
	} else if !config.RootCAs.AppendCertsFromPEM(pem) {
		return nil, invalid("TLSDir: %s has no certificate in PEM format", authority)
	}
	if _, err := os.Stat(certificate); errors.Is(err, fs.ErrNotExist) {
		return config, nil
	}
	pair, err := tls.LoadX509KeyPair(certificate, filepath.Join(directory, "tls.key"))
	if err != nil {
		return nil, invalid("TLSDir %s: %v", directory, err)
	}
	config.Certificates = []tls.Certificate{pair}
	return config, nil
}
