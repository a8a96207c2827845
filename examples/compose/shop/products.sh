#!/bin/sh
printf 'Content-Type: text/plain\r\n\r\n'
printf 'GET products\r\nQUIT\r\n' | nc cache 6379 | sed -n 2p
