module driver

go 1.21

require example.com/holdfast v0.0.0

replace example.com/holdfast => ../../../../src/clients/go
