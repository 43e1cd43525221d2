package bench

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"github.com/katakv/katakv/internal/base/freeport"
)

// postgres is a server, with a connection for each worker. Its pids are those of the connections' backends.
type postgres struct {
	system
	conns []*postgresConn
}

// startPostgres starts a server that has enough memory for all data, and builds indexes on all CPUs.
func (r *searchRun) startPostgres(ctx context.Context) (*postgres, error) {
	dir, err := r.newDir()
	if err != nil {
		return nil, err
	}
	ports, err := freeport.Reserve(1)
	if err != nil {
		return nil, err
	}
	var user *syscall.Credential
	if os.Getuid() == 0 { // PostgreSQL needs an unprivileged user
		const nobody = 65534
		user = &syscall.Credential{Uid: nobody, Gid: nobody}
		if err := os.Chown(dir, nobody, nobody); err != nil {
			return nil, err
		}
	}
	command := func(program string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(r.Postgres, program), append(args, "-D", dir)...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user}
		return cmd
	}
	if out, err := command("initdb", "-U", "postgres", "-A", "trust", "--no-sync").CombinedOutput(); err != nil {
		return nil, fmt.Errorf("initdb: %w: %s", err, out)
	}
	server, err := start(command("postgres", "-h", "127.0.0.1", "-p", fmt.Sprint(ports[0]), "-k", "",
		"--shared_buffers=2GB", "--maintenance_work_mem=512MB", "--max_wal_size=8GB", "--jit=off", "--autovacuum=off",
		"--min_dynamic_shared_memory=1GB", "--enable_seqscan=off", "--plan_cache_mode=force_generic_plan",
		fmt.Sprint("--max_parallel_maintenance_workers=", runtime.NumCPU()-1)))
	if err != nil {
		return nil, err
	}
	r.atEnd(server.stop)
	p := &postgres{}
	for len(p.conns) < searchClients && err == nil {
		err = until(ctx, time.Minute, func() error {
			socket, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", ports[0]))
			if err != nil {
				return err
			}
			r.atEnd(func() { _ = socket.Close() })
			c := &postgresConn{in: bufio.NewReader(socket), out: bufio.NewWriter(socket)}
			c.send("", []byte("\x00\x03\x00\x00user\x00postgres\x00\x00")) // startup, protocol 3.0
			if _, err = c.receive(); err == nil {
				p.conns, p.pids = append(p.conns, c), append(p.pids, c.pid)
			}
			return err
		})
	}
	return p, err
}

// configure runs SQL on every connection.
func (p *postgres) configure(sql string) error {
	for _, c := range p.conns {
		if err := c.execute(sql); err != nil {
			return err
		}
	}
	return nil
}

// postgresConn speaks just enough of the protocol to call prepared statements with binary parameters, so that the
// module needs no driver.
type postgresConn struct {
	in  *bufio.Reader
	out *bufio.Writer
	pid int
}

func (c *postgresConn) execute(sql string) error {
	c.send("Q", []byte(sql+"\x00"))
	_, err := c.receive()
	return err
}

// call runs a prepared statement that takes a vector and an integer, and returns a column of integers.
func (c *postgresConn) call(statement string, pixels []byte, number int) ([]int, error) {
	const allBinary = "\x00\x01\x00\x01"
	put := binary.BigEndian.AppendUint32
	bind := append(make([]byte, 0, 4*len(pixels)+64), "\x00"+statement+"\x00"+allBinary+"\x00\x02"...)
	bind = put(put(bind, uint32(4+4*len(pixels))), uint32(len(pixels))<<16) // bytes, then dimensions in 16 bits
	for _, pixel := range pixels {
		bind = put(bind, math.Float32bits(float32(pixel)))
	}
	c.send("B", append(put(put(bind, 4), uint32(number)), allBinary...))
	c.send("E", make([]byte, 5)) // the unnamed portal, all rows
	c.send("S", nil)
	return c.receive()
}

// send buffers a message. receive reports errors.
func (c *postgresConn) send(kind string, body []byte) {
	_, _ = c.out.Write(binary.BigEndian.AppendUint32([]byte(kind), uint32(4+len(body))))
	_, _ = c.out.Write(body)
}

func (c *postgresConn) receive() (column []int, err error) {
	if err := c.out.Flush(); err != nil {
		return nil, err
	}
	for header := make([]byte, 5); ; {
		if _, err := io.ReadFull(c.in, header); err != nil {
			return nil, err
		}
		body := make([]byte, binary.BigEndian.Uint32(header[1:])-4)
		if _, err := io.ReadFull(c.in, body); err != nil {
			return nil, err
		}
		switch header[0] {
		case 'K': // BackendKeyData
			c.pid = int(binary.BigEndian.Uint32(body))
		case 'D': // DataRow
			column = append(column, int(binary.BigEndian.Uint32(body[6:])))
		case 'E', 'N': // an error, or a notice such as that the graph does not fit in memory
			return nil, fmt.Errorf("PostgreSQL: %s", bytes.ReplaceAll(body, []byte{0}, []byte{' '}))
		case 'Z': // ReadyForQuery
			return column, nil
		}
	}
}
