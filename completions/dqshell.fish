# Completion of dqshell's arguments in fish. `dqshell` itself prints this: see dqshell(1).

function __dqshell_complete
    set -l line (commandline -cp | string collect)
    env _DQSHELL_COMPLETE=fish_complete COMP_LINE=$line dqshell 2>/dev/null </dev/null |
    while read --delimiter \t kind value meaning
        # A quote that is still open belongs to the line, and to no file.
        set -l word (commandline -ct | string replace -r '^["\']' '')
        switch $kind
            case plain
                printf '%s\t%s\n' $value $meaning
            case file
                __fish_complete_path $word
            case dir
                __fish_complete_directories $word
        end
    end
end

complete --command dqshell --no-files --keep-order --arguments '(__dqshell_complete)'
