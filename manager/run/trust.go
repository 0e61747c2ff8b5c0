package run

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/regent/regent/policy"
)

// trustOf returns a function that says which certificates an https check accepts. The function reads the file each
// time, so a new CA needs no restart. A disk that hangs blocks only one thread, and not the end of the instance.
func trustOf(c policy.Check) func(context.Context) (*tls.Config, error) {
	var read chan error // nil: no read is under way
	var roots *x509.CertPool
	return func(ctx context.Context) (*tls.Config, error) {
		if c.CAFile == "" {
			return &tls.Config{InsecureSkipVerify: c.SkipVerify}, nil
		}
		if read == nil {
			read, roots = make(chan error, 1), x509.NewCertPool()
			go func() { read <- readCA(c.CAFile, roots) }()
		}
		select {
		case err := <-read:
			read = nil
			return &tls.Config{RootCAs: roots}, err
		case <-ctx.Done():
			return nil, errors.New("the disk of ca_file does not answer")
		}
	}
}

func readCA(path string, roots *x509.CertPool) error {
	file, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("ca_file: %w", err)
	}
	defer func() { _ = file.Close() }()
	const bytesMax = 4 << 20 // a wrong path must not fill the node's memory
	if text, err := io.ReadAll(io.LimitReader(file, bytesMax)); err != nil {
		return fmt.Errorf("ca_file: %w", err)
	} else if !roots.AppendCertsFromPEM(text) {
		return fmt.Errorf("ca_file: %s has no certificate in PEM format", path)
	}
	return nil
}
