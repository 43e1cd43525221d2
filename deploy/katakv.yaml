# Settings of the node that `systemctl start katakv` runs. `katakv serve --help` lists all of them.

data: /var/lib/katakv

# Run in place of one Redis server, on port 6379.
#single: true

# The password, without which remote clients are refused. The user katakv must be able to read the file.
#password-file: /etc/katakv/password

# Listen addresses. In a cluster of several machines, replace 127.0.0.1 with this machine's address.
#peer-listen: 127.0.0.1:7100
#cluster-listen: 127.0.0.1:7200
#plain-listen: 127.0.0.1:7300
#http-listen: 127.0.0.1:7400

# For Redis Sentinel clients, which ask for the master "mymaster".
#sentinel-listen: 127.0.0.1:7500

# Behind a load balancer: how long to keep serving after SIGTERM while /readyz fails.
#shutdown-delay: 2s

# TLS on all ports, without which the node listens on this machine only. `katakv cert` makes the files; the user katakv must be able to read them.
#tls-cert: /etc/katakv/node.crt
#tls-key: /etc/katakv/node.key
#tls-ca: /etc/katakv/ca.crt

# Only for trusted networks: allow remote connections without TLS or a password.
#insecure-listen: true

# To join a cluster that exists: peer addresses of some of its members. The line may stay.
#join: 10.0.0.1:7100,10.0.0.2:7100

# The rack or zone of this machine: replicas of a shard are spread over them.
#zone: rack-1

# Resident memory to stay below. The default is half of the machine's.
#memory: 4GiB
