//go:build linux

package install

import "time"

// A record is a message in a classic queue and in a quorum queue. Its user is from before regent, like the queues.
func init() {
	const connect = `/usr/bin/python3 - <<'EOF'
import os, pika
login = pika.PlainCredentials("alice", "secret")
channel = pika.BlockingConnection(pika.ConnectionParameters(os.getenv("BROKER", "10.0.0.9"), credentials=login, socket_timeout=3)).channel()
kinds = "classic", "quorum"
`
	const publish = `channel.confirm_delivery()
for kind in kinds:
    channel.basic_publish("", kind, os.environ["N"], pika.BasicProperties(delivery_mode=2), mandatory=True)
EOF`
	addRecipe("RabbitMQ", recipeRow{
		packages: "rabbitmq-server", units: "rabbitmq-server", program: "beam.smp", choices: "--data-from rabbitmq=a",
		install: "openssl rand -base64 42 >/var/lib/rabbitmq/.erlang.cookie",
		before: `rabbitmqctl add_user alice secret; rabbitmqctl set_permissions alice '.*' '.*' '.*'
			BROKER=127.0.0.1 N=0 ` + connect + `for kind in kinds:
    channel.queue_declare(kind, durable=True, arguments={"x-queue-type": kind})
` + publish,
		write: connect + publish,
		// The messages get no acknowledgement, so they return to their queues.
		read: connect + `def bodies(queue):
    for method, _, body in channel.consume(queue, inactivity_timeout=60):
        yield body.decode()
        if body == last:
            channel.cancel()
            return
last = os.urandom(8).hex().encode() + b"x"
found = []
for kind in kinds:
    channel.basic_publish("", kind, last)
    found.append(set(bodies(kind)))
print(*found[0] & found[1])
channel.connection.close()
EOF`,
		recovery: &slowRecovery{
			unit: "rabbitmq-server", file: "msg_store_persistent", takes: 90 * time.Second,
			crash: `rabbitmqctl eval '{ok, Host} = rabbit_vhost_sup_sup:get_vhost_sup(<<"/">>),
				[exit(Store, kill) || {msg_store_persistent, Store, _, _} <- supervisor:which_children(Host)].'`,
		},
	})
}
