services: {a: {image: a, deploy: {replicas: 2, placement: }}}
